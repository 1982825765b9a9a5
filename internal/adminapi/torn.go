package adminapi

// MaxTornKeys is how many torn keys a verification names.
const MaxTornKeys = 100

// KeysClause begins the end of a warning that names keys, which not every user may see.
const KeysClause = "; its keys include "

// Torn is what a verification has found of keys whose header disagrees with their rows.
type Torn struct {
	Count     int64     `json:"count"`
	Keys      []TornKey `json:"keys,omitempty"`      // up to MaxTornKeys of them
	Unchecked []string  `json:"unchecked,omitempty"` // a line for each group whose keys were not all checked
}

// TornKey names a torn key.
type TornKey struct {
	Shard     int    `json:"shard"`
	DB        uint8  `json:"db"` // as clients call it; the hash of libraries also has 16
	Key       string `json:"key"`
	KeyBase64 string `json:"key_base64,omitempty"` // of a name that is not UTF-8
	Type      string `json:"type"`
}
