import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import type { Entry } from '../../../src/protocols/consensus/index.ts'
import type { MapResult } from '../../../src/protocols/data-sets/index.ts'
import {
  type MapCommand,
  type MapMachine,
  writeMapCommand,
} from '../../../src/server/data-sets/core/index.ts'

type Wish = { readonly key: string; readonly value?: Uint8Array; readonly expected?: number }

/** The command for a requested change: a put if it has a value. */
export function command(ticket: number, { key, value, expected }: Wish): MapCommand {
  const condition = { ticket, ifVersion: expected === undefined ? 0 : 1, expected: expected ?? 0, key }
  return value ? { type: 'put', ...condition, value } : { type: 'delete', ...condition }
}

export function entryOf(index: number, commands: readonly MapCommand[]): Entry {
  const writer = new ByteWriter()
  for (const one of commands) writeMapCommand(writer, one)
  return { type: 'data', index, epoch: 1, wallMs: 0, leaseMs: 0, data: writer.take() } as unknown as Entry
}

/** Applies one entry, and gives back what became of each command. */
export function applied(machine: MapMachine, index: number, commands: readonly MapCommand[]): MapResult[] {
  const results: MapResult[] = []
  machine.apply(entryOf(index, commands), {
    changed: (_ticket, result) => void results.push(result),
    ignored: (reason) => {
      throw new Error(reason)
    },
  })
  return results
}
