import { entryOf, labelOf, type QueueEntry } from '../../core/index.ts'

/** An entry as a znode: `<root>/lock%3Asku%2F42/9f86d081884c7d65-exclusive-0000000007`. */
export interface NodeEntry extends QueueEntry {
  readonly path: string
  /** The znode's sequence number: 32 bits, wrapping. */
  readonly number: number
}

/** Parent znode of all queues. */
export const ROOT = '/fenbu/locks'

const NODE = /^([0-9a-f]{16})-(exclusive|shared|permit\d+)-(-?\d{9,10})$/

/** Path of the parent znode of a queue. The name is percent-encoded, because paths forbid some characters. */
export function folderOf(root: string, queue: string): string {
  return `${root}/${encodeURIComponent(queue)}`
}

/** Path of a new entry, to which the server appends the sequence number. */
export function nodePrefix(folder: string, entry: QueueEntry): string {
  return `${folder}/${entry.id}-${labelOf(entry)}-`
}

/** Parses child names into entries in creation order. Other children are ignored. */
export function entriesOf(folder: string, names: readonly string[]): readonly NodeEntry[] {
  const entries: NodeEntry[] = []
  for (const name of names) {
    const [, id, label, number] = NODE.exec(name) ?? []
    if (id !== undefined)
      entries.push({ ...entryOf(id, label!), path: `${folder}/${name}`, number: Number(number) })
  }
  // Serial number arithmetic: correct across a wrap while the numbers are less than 2^31 apart.
  return entries.sort((a, b) => (a.number - b.number) | 0)
}
