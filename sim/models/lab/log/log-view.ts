import type { Entry, LogStatus, Message } from '../../../../src/protocols/consensus/index.ts'
import type { Frame, LiveNode } from '../../../simulator/index.ts'
import type { CopiedLog, LogNode } from '../../replicated-log/log-node.ts'
import type { LogTypes } from '../../replicated-log/log-types.ts'
import type { MapCommand } from '../../replicated-log/map-machine.ts'
import type { Remark } from '../scene.ts'

/** The displayed state of a node of a replicated log. */
export interface LogView {
  readonly role: LogStatus['role'] | 'down'
  /** Its current term, epoch or ballot. */
  readonly epoch: number
  readonly commitIndex: number
  /** Entries up to here are in the snapshot. */
  readonly snapshotIndex: number
  readonly entries: readonly EntryView[]
}

export interface EntryView {
  readonly index: number
  readonly epoch: number
  /** The client's value; empty for the protocol's own entries. */
  readonly text: string
  /** Whether it would be there after a crash. */
  readonly isDurable: boolean
  /** Only under ZAB. */
  readonly zxid?: string
}

/** The log including pending writes, with each entry marked as durable or not. */
export function logView<M extends Message>({ core, disk, pendingWrites }: LiveNode<LogTypes<M>>): LogView {
  const wanted = disk.copy()
  for (const unit of pendingWrites) wanted.write(unit)
  const status = (core as LogNode<M, CopiedLog<M>> | undefined)?.log.status()
  return {
    role: status?.role ?? 'down',
    epoch: status?.epoch ?? 0,
    commitIndex: status?.commitIndex ?? 0,
    snapshotIndex: wanted.snapshot.index,
    entries: wanted.entries.map((entry) => ({
      index: entry.index,
      epoch: entry.epoch,
      text: textOf(entry),
      isDurable: disk.entryAt(entry.index)?.epoch === entry.epoch,
    })),
  }
}

/** Reports the entries that a running node has removed from its log, because they conflict with its leader's. */
export function explainTruncation(before: readonly LogView[], { nodes }: Frame<LogView>): Remark[] {
  return nodes.flatMap(({ role, entries }, node) => {
    const removed = before[node]!.entries.filter(({ epoch }, place) => entries[place]?.epoch !== epoch)
    if (role === 'down' || removed.length === 0) return []
    const texts = removed.map(({ text }) => text || 'no-op').join(', ')
    return [{ node, type: 'discards', values: { texts, index: removed[0]!.index, epoch: removed[0]!.epoch } }]
  })
}

/** The values of entries, for the label of a message or write. */
export function entriesText(entries: readonly Entry[]): string {
  return entries.map((entry) => textOf(entry) || 'no-op').join(', ')
}

/** The client's value in an entry; empty for the protocol's own entries. */
export function textOf({ type, data }: Entry): string {
  if (type !== 'data') return ''
  const command = JSON.parse(DECODER.decode(data)) as MapCommand
  return 'value' in command ? command.value : `- ${command.key}`
}

const DECODER = new TextDecoder()
