import { below, chance, type Model, pick, type RandomSource } from '../../simulator/index.ts'
import { FilesCluster } from './files-cluster.ts'
import { FILES, PROCESSES } from './files-disk.ts'
import type { FilesSettings, FilesTypes, Sale, SaleBatch } from './files-types.ts'

const SALES_MAX = 4
const FAULT_KINDS = ['kill', 'kill', 'kill', 'freeze', 'full disk', 'failed sync'] as const
const FAULT_AMOUNT_MAX = 25
/** The files of a sale. Descending orders cause deadlocks. */
const SOLD_IN = [[0], [1], [2], [0, 1], [0, 1], [1, 2], [0, 2], [0, 1, 2], [2, 0]]
const PUBLISHED_IN = [[0], [0], [0], [0, 2]]

const FILE_SHARES = {
  'process died': 0.5,
  'disk full': 0.4,
  'sync failed': 0.35,
  conflict: 0.7,
  'unsynced commit lost': 0.5,
  'prepared branch restored': 0.25,
  'commit by recovery': 0.5,
  'rollback by recovery': 0.5,
  'commit resent': 0.9,
  'read before its sync': 0.9,
}
const OUTBOX_SHARES = {
  ...FILE_SHARES,
  'published again': 0.9,
  'event postponed': 0.9,
  'full batch': 0.9,
  'late publish confirmed': 0.9,
  'late publish failed': 0.9,
  'late publish timed out': 0.9,
  'late publish leased again': 0.9,
  'topic skipped': 0.45,
  'duplicate call': 0.9,
  'id reused': 0.9,
}

const COMMON = {
  tickMs: 40,
  timeoutMs: 200,
  recoveryMs: 20_000,
  probe: { sales: Array.from({ length: PROCESSES }, (_, number) => ({ process: number, files: [0, 1, 2] })) },
  settings: (random: RandomSource): FilesSettings => ({
    slowSyncMs: pick(random, [2, 8, 20]),
    troubled: pick(random, [0, 0.05, 0.2]),
  }),
}

export const sqliteModel: Model<FilesTypes> = {
  ...COMMON,
  name: 'sqlite',
  about: 'SQLite files in two-phase commit, under process crashes and power cuts',
  nodes: [1],
  chaosMs: 10_000,
  counters: Object.keys(FILE_SHARES),
  quota: { eventsPerRun: 2_000, shares: FILE_SHARES },
  operation: (random, _number, settings) =>
    randomBatch(random, settings, () => ({
      process: below(random, PROCESSES),
      files: pick(random, SOLD_IN),
      read: below(random, 2 * FILES),
      fails: chance(random, 0.05),
    })),
  begin: (run) => new FilesCluster(run, false),
}

export const outboxModel: Model<FilesTypes> = {
  ...COMMON,
  name: 'outbox',
  about: 'events from an SQLite outbox, through a broker, to an inbox',
  nodes: [2, 3],
  chaosMs: 6_000,
  messageTypes: ['publish', 'confirm', 'deliver', 'acknowledge'],
  counters: Object.keys(OUTBOX_SHARES),
  quota: { eventsPerRun: 2_000, shares: OUTBOX_SHARES },
  operation: (random, _number, settings) =>
    randomBatch(random, settings, () => ({
      process: below(random, PROCESSES),
      files: pick(random, PUBLISHED_IN),
      publishes: true,
      fails: chance(random, 0.05),
    })),
  begin: (run) => new FilesCluster(run, true),
}

function randomBatch(random: RandomSource, { troubled }: FilesSettings, randomSale: () => Sale): SaleBatch {
  const sales: Sale[] = []
  for (let left = 1 + below(random, SALES_MAX); left > 0; left--) sales.push(randomSale())
  if (!chance(random, troubled)) return { sales }
  const kind = pick(random, FAULT_KINDS)
  return {
    sales,
    trouble: { kind, process: below(random, PROCESSES), amount: below(random, FAULT_AMOUNT_MAX) },
  }
}
