import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import type { Entry } from '../../../src/protocols/consensus/index.ts'
import {
  cpCommandCodec,
  encodeOperations,
  type WriteOperation,
  type WriteResult,
} from '../../../src/protocols/data-sets/index.ts'
import type { CpMachine } from '../../../src/server/data-sets/core/index.ts'

export const ALL = { prefix: '', after: '', limit: 10_000 }

export function operation(key: string, value: string, more: Partial<WriteOperation> = {}): WriteOperation {
  return { type: value === '' ? 'delete' : 'put', key, value, ifVersion: undefined, ttlMs: 0, ...more }
}

export function writeEntry(operations: readonly WriteOperation[], set = 's'): Uint8Array {
  const entry = new ByteWriter()
  cpCommandCodec.write(entry, { type: 'write', ticket: 1, set, operations: encodeOperations(operations) })
  return entry.view()
}

/** Applies an entry at a replicated time, and returns the result of its last command. */
export function applyCp(machine: CpMachine, data: Uint8Array, leaseMs = 0): WriteResult | undefined {
  const results: (WriteResult | undefined)[] = []
  machine.apply({ data, leaseMs } as Entry, {
    applied: (_ticket, result) => void results.push(result),
    changed: () => undefined,
    ignored: () => undefined,
  })
  return results.at(-1)
}
