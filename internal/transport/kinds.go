package transport

import (
	"fmt"

	"shardkv/internal/version"
)

// Kind names a message type. The numbers are the wire format, so none is ever changed or reused.
// A node refuses a kind that it does not serve with ErrNotSent.
type Kind uint8

// Package peers serves a kind unless another is named. 5, 8, 9 and 10 are retired.
const (
	KindReport        Kind = 1
	KindShards        Kind = 2
	KindHint          Kind = 3
	KindExecute       Kind = 4
	KindWalk          Kind = 6
	KindTerms         Kind = 7
	KindConfigs       Kind = 11
	KindNewest        Kind = 12
	KindChange        Kind = 13
	KindRegistry      Kind = 14
	KindAssent        Kind = 15
	KindProgress      Kind = 16
	KindPromise       Kind = 17
	KindPin           Kind = 18
	KindHashes        Kind = 19
	KindRemove        Kind = 20
	KindVitals        Kind = 21
	KindHashSpan      Kind = 22
	KindCondemn       Kind = 23
	KindLatencies     Kind = 24
	KindPoint         Kind = 25
	KindReadReplica   Kind = 26
	KindChunks        Kind = 27 // bulk
	KindDrop          Kind = 28
	KindRead          Kind = 29
	KindProbe         Kind = 30 // upgrade
	KindSizes         Kind = 40
	KindHasPassword   Kind = 41
	KindKeyspace      Kind = 42
	KindRemoveNodes   Kind = 55
	KindSurvey        Kind = 60 // recovery
	KindRecover       Kind = 61 // recovery
	KindRepair        Kind = 65
	KindAbandon       Kind = 66
	KindRepairs       Kind = 67
	KindBackup        Kind = 70 // backups
	KindBackupPage    Kind = 71 // backups; bulk
	KindTraffic       Kind = 85 // traffic
	KindPointFor      Kind = 86
	KindQuery         Kind = 100
	KindScriptFetch   Kind = 120 // script
	KindScriptLoad    Kind = 121 // script
	KindScriptFlush   Kind = 122 // script
	KindScriptFind    Kind = 123 // script: KindScriptFetch, and whether SCRIPT LOAD gave it
	KindWaitUpdate    Kind = 125 // blocking, to a Registry
	KindWaitNotify    Kind = 126 // blocking, to Waiters
	KindPublish       Kind = 127 // pubsub
	KindChannels      Kind = 128 // pubsub
	KindAnnounce      Kind = 129 // pubsub
	KindWalkDB        Kind = 135 // KindWalk with a database and a type
	KindWalkShards    Kind = 136 // KindWalkDB over several shards
	KindWalkPattern   Kind = 137 // KindWalkShards with a pattern
	KindRelay         Kind = 140 // the reports of all nodes
	KindLease         Kind = 160 // pubsub: where subscribers are
	KindRevoke        Kind = 161 // pubsub: ends a lease
	KindPublishPart   Kind = 162 // pubsub: a part of a large message
	KindForward       Kind = 170 // execute: has a leader run scripts
	KindSpace         Kind = 171 // diagnostics
	KindSlowlog       Kind = 172 // introspect
	KindBusyClients   Kind = 173 // introspect
	KindEvents        Kind = 174 // events
	KindTrafficHour   Kind = 175 // traffic
	KindWarnings      Kind = 180 // admin
	KindSentinel      Kind = 181 // sentinel
	KindMapReaders    Kind = 182 // departure
	KindTornKeys      Kind = 184 // admin: checks the keys of a replica
	KindClock         Kind = 185 // clock
	KindUsage         Kind = 188 // admin: how full a disk is
	KindBackupHistory Kind = 190 // backups
	KindBackupsKnown  Kind = 191 // backups
	KindSyncTime      Kind = 197 // slowdisk
	KindPlannerInput  Kind = 205 // rebalance
	KindMembership    Kind = 206 // rebalance
	KindStoredBytes   Kind = 207 // rebalance: a replica's size on disk
	KindPlannerOrder  Kind = 215 // rebalance
	KindPages         Kind = 225 // paging
	KindWaitYield     Kind = 230 // blocking: has a Registry serve its clients first
	KindClients       Kind = 231 // introspect: CLIENT LIST, KILL or UNBLOCK
	KindMonitor       Kind = 232 // introspect
	KindChanges       Kind = 233 // changefeed
	KindDenials       Kind = 234 // introspect: ACL LOG
	KindConfigure     Kind = 243
	KindConfigured    Kind = 244 // notify
	KindUsers         Kind = 245
	KindUsersChanged  Kind = 246 // users
)

// kindRule says when a kind may be sent, and when it expires.
type kindRule struct {
	since version.Cluster
	// optional marks a kind that some releases of that version do not serve. Its callers do
	// without a node that refuses it.
	optional bool
	lifetime lifetime
}

var kindRules = [256]kindRule{
	KindReport:        {since: version.V1},
	KindShards:        {since: version.V1},
	KindHint:          {since: version.V1, lifetime: unlimited},
	KindExecute:       {since: version.V1},
	KindWalk:          {since: version.V1},
	KindTerms:         {since: version.V1},
	KindConfigs:       {since: version.V1},
	KindNewest:        {since: version.V1},
	KindChange:        {since: version.V1, lifetime: brief},
	KindRegistry:      {since: version.V1},
	KindAssent:        {since: version.V1},
	KindProgress:      {since: version.V1},
	KindPromise:       {since: version.V1},
	KindPin:           {since: version.V1},
	KindHashes:        {since: version.V1},
	KindRemove:        {since: version.V1, lifetime: brief},
	KindVitals:        {since: version.V1},
	KindHashSpan:      {since: version.V1},
	KindCondemn:       {since: version.V1},
	KindLatencies:     {since: version.V1},
	KindPoint:         {since: version.V1},
	KindReadReplica:   {since: version.V1},
	KindChunks:        {since: version.V1},
	KindDrop:          {since: version.V1},
	KindRead:          {since: version.V1},
	KindProbe:         {since: version.V1, optional: true},
	KindSizes:         {since: version.V1, optional: true},
	KindHasPassword:   {since: version.V1, optional: true},
	KindKeyspace:      {since: version.V1, optional: true},
	KindRemoveNodes:   {since: version.V2, lifetime: brief},
	KindSurvey:        {since: version.V2},
	KindRecover:       {since: version.V2, lifetime: brief},
	KindRepair:        {since: version.V2},
	KindAbandon:       {since: version.V2, lifetime: brief},
	KindRepairs:       {since: version.V2},
	KindBackup:        {since: version.V2},
	KindBackupPage:    {since: version.V2},
	KindTraffic:       {since: version.V1, optional: true},
	KindPointFor:      {since: version.V2},
	KindQuery:         {since: version.V2},
	KindScriptFetch:   {since: version.V2},
	KindScriptLoad:    {since: version.V2},
	KindScriptFlush:   {since: version.V2},
	KindScriptFind:    {since: version.V4},
	KindWaitUpdate:    {since: version.V2, lifetime: unlimited},
	KindWaitNotify:    {since: version.V2, lifetime: unlimited},
	KindPublish:       {since: version.V2, lifetime: unlimited},
	KindChannels:      {since: version.V2},
	KindAnnounce:      {since: version.V1, optional: true},
	KindWalkDB:        {since: version.V2},
	KindWalkShards:    {since: version.V4},
	KindWalkPattern:   {since: version.V6},
	KindRelay:         {since: version.V1, optional: true},
	KindLease:         {since: version.V3},
	KindRevoke:        {since: version.V3, lifetime: unlimited},
	KindPublishPart:   {since: version.V4, lifetime: unlimited},
	KindForward:       {since: version.V5},
	KindSpace:         {since: version.V5},
	KindSlowlog:       {since: version.V5},
	KindBusyClients:   {since: version.V5},
	KindEvents:        {since: version.V5, lifetime: unlimited},
	KindTrafficHour:   {since: version.V5},
	KindWarnings:      {since: version.V1, optional: true},
	KindSentinel:      {since: version.V1, optional: true},
	KindMapReaders:    {since: version.V6},
	KindTornKeys:      {since: version.V1, optional: true},
	KindClock:         {since: version.V4},
	KindUsage:         {since: version.V1, optional: true},
	KindBackupHistory: {since: version.V3, lifetime: unlimited},
	KindBackupsKnown:  {since: version.V5},
	KindSyncTime:      {since: version.V4},
	KindPlannerInput:  {since: version.V3},
	KindMembership:    {since: version.V3},
	KindStoredBytes:   {since: version.V4},
	KindPlannerOrder:  {since: version.V3, lifetime: brief},
	KindPages:         {since: version.V3},
	KindWaitYield:     {since: version.V3},
	KindClients:       {since: version.V3, lifetime: brief},
	KindMonitor:       {since: version.V3},
	KindChanges:       {since: version.V3},
	KindDenials:       {since: version.V5},
	KindConfigure:     {since: version.V3, lifetime: brief},
	KindConfigured:    {since: version.V3, lifetime: unlimited},
	KindUsers:         {since: version.V5, lifetime: brief},
	KindUsersChanged:  {since: version.V5, lifetime: unlimited},
}

// beginCall counts a call, or refuses it if the cluster's version does not have its kind yet.
func (t *Transport) beginCall(k Kind) error {
	if err := version.Require("this request", kindRules[k].since, t.Version()); err != nil {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	t.calls[k].Add(1)
	return nil
}
