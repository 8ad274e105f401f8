import type { Entry, LogStatus, Message } from '../../consensus/index.ts'
import type { LiveNode } from '../../sim/index.ts'
import type { CopiedLog, LogNode } from '../replicated-log/log-node.ts'
import type { LogTypes } from '../replicated-log/log-types.ts'
import type { MapCommand } from '../replicated-log/map-machine.ts'

/** A node of a replicated log, as it is drawn. */
export interface LogLook {
  readonly role: LogStatus['role'] | 'down'
  /** The epoch that it lives in: Raft's term. 0 while it is down. */
  readonly epoch: number
  readonly commitIndex: number
  /** Entries up to here are in the snapshot. */
  readonly snapshotIndex: number
  readonly entries: readonly EntryLook[]
}

export interface EntryLook {
  readonly index: number
  readonly epoch: number
  /** What a client wrote; empty for the protocol's own entries. */
  readonly text: string
  /** Whether it would be there after a crash. */
  readonly isDurable: boolean
}

/** The log as it will be when all writes are done, and what of it is on disk already. */
export function lookAtLog<M extends Message>({ core, disk, pendingWrites }: LiveNode<LogTypes<M>>): LogLook {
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

function textOf({ type, data }: Entry): string {
  if (type !== 'data') return ''
  const command = JSON.parse(new TextDecoder().decode(data)) as MapCommand
  return 'value' in command ? command.value : `- ${command.key}`
}
