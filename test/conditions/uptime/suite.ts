// The cells of this table need flags of V8, so they share no process with other tables.
import { sharedConsul, sharedEtcd } from '../../interop/shared-engines.ts'
import { inNewProcess, listCells } from '../cells.ts'

export const RESOURCES = {
  etcd: async () => (await sharedEtcd()).url,
  consul: async () => (await sharedConsul()).url,
}

export const NODE_FLAGS = [
  `--import=${new URL('preload.js', import.meta.url)}`,
  '--expose-gc',
  // Otherwise memory is freed some time after the collection.
  '--single-threaded-gc',
  // Compiled code and its feedback would grow the heap for thousands of operations, and hide a small leak.
  '--no-opt',
  '--no-maglev',
  '--no-sparkplug',
  '--no-flush-bytecode',
  '--no-lazy-feedback-allocation',
]

export const uptimeCells = (filter) => inNewProcess((child) => listCells(child, filter, 'uptime'))
