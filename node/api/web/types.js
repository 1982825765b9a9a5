// The JSON of packages api and diag, as far as the page reads it. Only the type checker loads this file.

/**
 * @typedef {{reads_per_s: number, writes_per_s: number}} Rates
 * @typedef {Rates & {time: number, nodes: number, p50_seconds: number, p99_seconds: number}} Point
 * @typedef {Rates & {key: string, key_base64?: string, db: number, shard: number, gid: number,
 *   spread?: boolean}} HotKey
 * @typedef {{text: string, moves: {shard: number, to: number}[]}} Advice
 * @typedef {Rates & {keys: HotKey[], groups: Record<number, Rates | undefined>,
 *   nodes: Record<string, Rates>, advice?: Advice, history?: Point[], unanswered: string[]}} Traffic
 *
 * @typedef {{node: string, voter: boolean, alive: boolean, leader: boolean, applied: number}} Server
 * @typedef {{leader: string, servers: Server[]}} Raft
 * @typedef {Raft & {gid: number, in_config: boolean, formed: boolean, shards: number, keys: number,
 *   bytes: number, size_unknown?: boolean}} Group
 * @typedef {{node: string, alive: boolean, client: string, http: string, ctrler: boolean,
 *   groups: number[], version: string, zone: string, weight: number, auto?: boolean, draining?: boolean,
 *   disk_used_bytes: number, disk_free_bytes: number, replace_in_seconds?: number}} Member
 * @typedef {{action: string, reason: string, waits_for: string}} Step
 * @typedef {{shard: number, from: number, to: number, state: string, phase?: string, bytes: number,
 *   bytes_total: number, bytes_per_second?: number, seconds_left?: number, waits_for: string}} Move
 * @typedef {{cluster: {name: string}, config: {num: number}, ctrler: Raft, groups: Group[],
 *   members: Member[], migrations: Move[], problems: string[], warnings: string[], plan: Step[],
 *   last_backup: string, rebalance_paused?: boolean, plan_bytes_left: number, plan_seconds_left?: number,
 *   caches?: Cache[], feeds?: Feed[], standby?: {point: string, lag_seconds: number, progress?: string, unconfirmed?: boolean}}} Status
 * @typedef {{db: number, size: number, used: number, volatile: boolean, evicted: number, hits: number,
 *   misses: number, incomplete?: boolean}} Cache
 * @typedef {{id: number, key: string, match: string[], stream_db: number, entries: number, resets: number,
 *   backlog_bytes: number, lag_seconds: number, incomplete?: boolean}} Feed
 *
 * @typedef {Record<"gid" | "keys" | "bytes" | "reads" | "writes" | "unserved", number[]>} Shards
 * @typedef {{node: {node: string, version: string}, status: Status, traffic: Traffic,
 *   shards: Shards}} Overview
 * @typedef {{slot: number, shard: number}} KeyLocation
 *
 * @typedef {{time: string, kind: string, text: string, node: string}} ClusterEvent
 * @typedef {{points: Point[], events: ClusterEvent[]}} Timeline
 * @typedef {{key: string, key_base64?: string}} KeyName
 * @typedef {{keys: KeyName[], searched: number, next?: string}} Found
 * @typedef {{name: string, name_base64?: string, value: string, value_base64?: string, fields?: KeyElement[],
 *   omitted_bytes?: number}} KeyElement
 * @typedef {KeyName & {db: number, type: string, length: number, bytes: number, ttl_ms: number, shard: number,
 *   gid: number, leader: string, elements: KeyElement[], next?: string}} Key
 * @typedef {{prefix: string, prefix_base64?: string, keys: number, bytes: number}} Prefix
 * @typedef {{keys: number, bytes: number, estimated: boolean, missing_shards?: number, prefixes: Prefix[],
 *   outbox_bytes?: number, largest: (KeyName & {db: number, type: string, bytes: number})[]}} Space
 * @typedef {{time: string, node: string, client: string, name: string, user: string, command: string,
 *   duration_us: number}} SlowCommand
 * @typedef {{node: string, addr: string, name: string, user: string, commands_per_s: number, bytes_per_s: number,
 *   commands: number, memory_bytes: number, last_command: string}} Client
 * @typedef {{host: string, user: string, connections: number, commands_per_s: number, bytes_per_s: number}} Source
 * @typedef {List<Client> & {connections: number, sources: Source[]}} Clients
 */

/**
 * @template T
 * @typedef {{items: T[], unanswered?: string[], own_only?: boolean}} List
 */
export {};
