import type { Zxid } from '../../../../protocols/zookeeper/index.ts'
import { type DiskSpace, type EnsembleMember, ensembleValues } from './ensemble.ts'
import { type Inventory, LISTS } from './inventory.ts'
import type { ServerStatistics } from './server-statistics.ts'

/** ZooKeeper's four-letter commands, which a client may send instead of a handshake. */
const WORDS: ReadonlySet<string> = new Set(
  'conf cons crst dirs dump envi gtmk hash isro mntr ruok srst srvr stat stmk wchc wchp wchs'.split(' '),
)

export const WORD_BYTES = 4

/** The server's role. It is `read-only` while partitioned from the cluster. */
export type ServerMode = 'standalone' | 'leader' | 'follower' | 'read-only'

export interface ServerReport {
  readonly version: string
  readonly mode: ServerMode
  readonly statistics: ServerStatistics
  readonly outstanding: number
  readonly zxid: Zxid
  readonly nodeCount: number
  readonly ephemeralCount: number
  readonly sessionCount: number
  readonly watchCount: number
  /** Empty on a standalone server. */
  readonly members: readonly EnsembleMember[]
  readonly disk: DiskSpace | undefined
  /** Approximate memory of all nodes. */
  readonly treeBytes: number
  /** Entries of the log, or parts of them, that this version could not apply, by reason. */
  readonly ignoredEntries: ReadonlyMap<string, number>
  /** One line for each connection that has a session. */
  readonly clients: readonly string[]
}

/** The four-letter word at `start`, if there is one. No packet is mistaken for it: its length would be 1.6 GB. */
export function wordAt(bytes: Uint8Array, start: number, end: number): string | undefined {
  if (end - start < WORD_BYTES) return undefined
  const word = String.fromCharCode(bytes[start]!, bytes[start + 1]!, bytes[start + 2]!, bytes[start + 3]!)
  return WORDS.has(word) ? word : undefined
}

/** The responses, in the format that ZooKeeper's clients and monitors parse. */
const ANSWERS: Readonly<Record<string, (report: ServerReport) => string>> = {
  ruok: () => 'imok',
  isro: ({ mode }) => (mode === 'read-only' ? 'ro' : 'rw'),
  srvr: (report) => `${versionOf(report)}${describe(report)}`,
  stat: (report) => `${versionOf(report)}Clients:\n${report.clients.join('')}\n${describe(report)}`,
  mntr: monitored,
  envi: ({ version }) => `Environment:\nzookeeper.version=${versionLine(version)}\n`,
}

export function answerWord(word: string, report: () => ServerReport, inventory: () => Inventory): string {
  const answer = ANSWERS[word]
  if (answer) return answer(report())
  return LISTS[word]?.(inventory()) ?? `${word} is not supported by this server.\n`
}

function versionOf({ version }: ServerReport): string {
  return `Zookeeper version: ${versionLine(version)}\n`
}

function describe({ mode, statistics, outstanding, zxid, nodeCount }: ServerReport): string {
  const { min, average, max } = statistics.latencyMs
  return [
    `Latency min/avg/max: ${Math.floor(min)}/${average.toFixed(1)}/${Math.floor(max)}`,
    `Received: ${statistics.received}`,
    `Sent: ${statistics.sent}`,
    `Connections: ${statistics.connections}`,
    `Outstanding: ${outstanding}`,
    `Zxid: 0x${hexZxid(zxid)}`,
    `Mode: ${mode}`,
    `Node count: ${nodeCount}`,
    '',
  ].join('\n')
}

function monitored(report: ServerReport): string {
  const { statistics, ignoredEntries, disk } = report
  const { min, average, max } = statistics.latencyMs
  const values = {
    version: versionLine(report.version),
    server_state: report.mode,
    min_latency: Math.floor(min),
    avg_latency: average.toFixed(1),
    max_latency: Math.floor(max),
    packets_received: statistics.received,
    packets_sent: statistics.sent,
    num_alive_connections: statistics.connections,
    outstanding_requests: report.outstanding,
    znode_count: report.nodeCount,
    ephemerals_count: report.ephemeralCount,
    watch_count: report.watchCount,
    approximate_data_size: report.treeBytes,
    global_sessions: report.sessionCount,
    ...ensembleValues(report.members, report.mode === 'leader'),
    ...(disk && { disk_free_bytes: disk.freeBytes, disk_reserve_bytes: disk.reserveBytes }),
    ignored_entries: [...ignoredEntries.values()].reduce((sum, count) => sum + count, 0),
    ...Object.fromEntries(
      [...ignoredEntries].map(([reason, count]) => [`ignored_${reason.replaceAll('-', '_')}`, count]),
    ),
    ...Object.fromEntries([...statistics.refused].map(([why, count]) => [`refused_${why}`, count])),
    // HOST_CONNECTION_CLOSED and HOST_CONNECTION_LOST are normal disconnects. The server closed the others.
    ...Object.fromEntries(
      [...statistics.ended].map(([code, count]) => [`ended_${code.toLowerCase()}`, count]),
    ),
  }
  return Object.entries(values)
    .map(([name, value]) => `zk_${name}\t${value}\n`)
    .join('')
}

/** Starts with the compatible ZooKeeper version, from which clients infer the supported features. */
function versionLine(version: string): string {
  return `3.8.0-fenbu-${version}, built on -`
}

function hexZxid({ epoch, counter }: Zxid): string {
  return epoch === 0 ? counter.toString(16) : epoch.toString(16) + counter.toString(16).padStart(8, '0')
}
