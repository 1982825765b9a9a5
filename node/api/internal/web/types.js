// The JSON of package api, as far as the page reads it. Only the type checker loads this file.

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
 *   last_backup: string, rebalance_paused?: boolean, plan_bytes_left: number, plan_seconds_left?: number}} Status
 *
 * @typedef {Record<"gid" | "keys" | "bytes" | "reads" | "writes" | "unserved", number[]>} Shards
 * @typedef {{node: {node: string, version: string}, status: Status, traffic: Traffic,
 *   shards: Shards}} Overview
 * @typedef {{slot: number, shard: number}} KeyLocation
 */
export {};
