import type { ModelDisk } from '../../simulator/index.ts'
import type { Tables } from './tables.ts'

/** Data files per machine; the first has the outbox. Each process also has a file for its decision log. */
export const FILES = 3

export const PROCESSES = 2

/** The contents of a file after `commits` commits. */
export interface Contents {
  readonly commits: number
  readonly tables: Tables
  readonly prepared: { readonly gid: string; readonly redo: Tables } | undefined
}

/** A file write up to some commit, or the broker storing or deleting a message. */
export type FilesUnit =
  | { readonly type: 'file'; readonly file: number; readonly commits: number; contents(): Contents }
  | { readonly type: 'keep' | 'drop'; readonly id: number }

const EMPTY: Contents = {
  commits: 0,
  tables: { last: undefined, outbox: [], decisions: [] },
  prepared: undefined,
}

/** The files of a machine, or the queue of the broker. */
export class FilesDisk implements ModelDisk<FilesUnit> {
  readonly files: Contents[]
  readonly queue: Set<number>

  constructor(
    files: readonly Contents[] = Array(FILES + PROCESSES).fill(EMPTY),
    queue: Iterable<number> = [],
  ) {
    this.files = [...files]
    this.queue = new Set(queue)
  }

  write(unit: FilesUnit): void {
    if (unit.type === 'file') {
      if (unit.commits > this.files[unit.file]!.commits) this.files[unit.file] = unit.contents()
    } else if (unit.type === 'keep') this.queue.add(unit.id)
    else this.queue.delete(unit.id)
  }

  copy(): FilesDisk {
    return new FilesDisk(this.files, this.queue)
  }
}
