import { entryOf, labelOf, type QueueEntry } from '../../core/index.ts'

/** A place as it lies in the tree: `<root>/lock%3Asku%2F42/9f86d081884c7d65-exclusive-0000000007`. */
export interface NodeEntry extends QueueEntry {
  readonly path: string
  /** A counter of 32 bits that wraps. */
  readonly number: number
}

const NODE = /^([0-9a-f]{16})-(exclusive|shared|permit\d+)-(-?\d{9,10})$/

/** The folder of a queue; names may hold anything, paths may not. */
export function folderOf(root: string, queue: string): string {
  return `${root}/${encodeURIComponent(queue)}`
}

/** What the server puts the number behind. */
export function nodePrefix(folder: string, entry: QueueEntry): string {
  return `${folder}/${entry.id}-${labelOf(entry)}-`
}

/** The places in the order in which they were taken; whatever else lies in the folder is none. */
export function entriesOf(folder: string, names: readonly string[]): readonly NodeEntry[] {
  const entries: NodeEntry[] = []
  for (const name of names) {
    const [, id, label, number] = NODE.exec(name) ?? []
    if (id !== undefined)
      entries.push({ ...entryOf(id, label!), path: `${folder}/${name}`, number: Number(number) })
  }
  // The difference of two counters that wrap says which came first, as long as they are less than half a turn apart.
  return entries.sort((a, b) => (a.number - b.number) | 0)
}
