import { nodeClock, nodeTimers } from '../../../platform/host/index.ts'
import type { TransactionWorld } from '../../../sql/internal.ts'
import { Wal } from './wal.ts'

/** The environment of an SQLite file, which simulations replace. Its timers keep the process alive. */
export interface FileWorld extends Pick<TransactionWorld, 'clock' | 'timers'> {
  walOf(path: string): Pick<Wal, 'sync' | 'loss' | 'close'>
}

export const NODE_FILE_WORLD: FileWorld = {
  clock: nodeClock,
  timers: nodeTimers,
  walOf: (path) => new Wal(path),
}
