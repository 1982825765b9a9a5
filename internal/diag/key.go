package diag

// Key is a key with one page of its elements.
type Key struct {
	Key       string `json:"key"`
	KeyBase64 string `json:"key_base64,omitempty"`
	DB        int    `json:"db"`
	Type      string `json:"type"`
	Length    int64  `json:"length"` // bytes of a string, elements of any other type
	Bytes     int64  `json:"bytes"`  // as MEMORY USAGE counts them
	TTL       int64  `json:"ttl_ms"` // -1 if it does not expire

	Slot   int    `json:"slot"`
	Shard  int    `json:"shard"`
	GID    uint32 `json:"gid"`
	Leader string `json:"leader"`

	Elements []Element `json:"elements"`
	Next     string    `json:"next,omitempty"` // the cursor of the next page
}

// Element is a part of a value.
//
//	type    Name        Value
//	string  the offset  the bytes from there
//	list    the index   the element
//	hash    the field   its value
//	set     the member
//	zset    the member  its score
//	stream  the ID      none: see Fields
type Element struct {
	Name        string    `json:"name"`
	NameBase64  string    `json:"name_base64,omitempty"`
	Value       string    `json:"value"`
	ValueBase64 string    `json:"value_base64,omitempty"`
	Fields      []Element `json:"fields,omitempty"`
	Omitted     int       `json:"omitted_bytes,omitempty"` // cut from the name, the value or the fields
}

// KeyName is the name of a key.
type KeyName struct {
	Key       string `json:"key"`
	KeyBase64 string `json:"key_base64,omitempty"`
}

// Found is one step of a search for keys. It may have no key and yet a next step.
type Found struct {
	Keys     []KeyName `json:"keys"`
	Searched int       `json:"searched"`       // keys that were compared with the pattern
	Next     string    `json:"next,omitempty"` // the cursor of the next step
}
