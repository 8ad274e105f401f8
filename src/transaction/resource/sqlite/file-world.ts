import { nodeClock, nodeTimers } from '../../../engines/index.ts'
import type { TransactionWorld } from '../../world.ts'
import { Wal } from './wal.ts'

/** What a file takes from its surroundings; simulations give their own. Here, timers keep the process alive. */
export interface FileWorld extends TransactionWorld {
  walOf(path: string): Pick<Wal, 'sync' | 'loss' | 'close'>
}

export const NODE_FILE_WORLD: FileWorld = {
  clock: nodeClock,
  timers: nodeTimers,
  walOf: (path) => new Wal(path),
}
