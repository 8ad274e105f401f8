import type { TransactionEnd } from '../../../src/protocols/atomic-commit/index.ts'
import type { Run } from '../../simulator/index.ts'
import type { Contents } from './files-disk.ts'
import type { Row } from './tables.ts'

/** The footprint of one transaction: the newest row of each file that it wrote or read. */
export interface Footprint {
  readonly gid: string
  readonly written: Row[]
  readonly read: Row[]
  /** The outcome reported to its application. */
  end: TransactionEnd['type']
}

/** Compares the transactions' footprints and outcomes with the final contents of the files. */
export class Audit {
  readonly #footprints: Footprint[] = []
  #sales = 0

  nextSale(): number {
    return ++this.#sales
  }

  begun(gid: string): Footprint {
    const footprint: Footprint = { gid, written: [], read: [], end: 'unknown' }
    this.#footprints.push(footprint)
    return footprint
  }

  /** Call it once no transaction is in progress. */
  check(files: readonly Contents[], run: Pick<Run, 'violated'>): void {
    const rows = new Set<Row>()
    for (const { tables } of files) for (let row = tables.last; row; row = row.before) rows.add(row)
    const isKept = (row: Row): boolean => rows.has(row)
    for (const { gid, written, read, end } of this.#footprints) {
      const kept = written.filter(isKept).length
      if (kept > 0 && kept < written.length) run.violated('all files or none', gid)
      if (end === 'committed' && kept < written.length) run.violated('what was committed stays', gid)
      if (end === 'committed' && !read.every(isKept)) run.violated('what a commit has read stays', gid)
      if (end === 'aborted' && kept > 0) run.violated('what was rolled back leaves nothing', gid)
    }
    checkEvents(rows, run)
  }
}

function checkEvents(rows: ReadonlySet<Row>, run: Pick<Run, 'violated'>): void {
  const deliveries = new Map<number, number>()
  for (const { id, kind } of rows) if (kind === 'published') deliveries.set(id, 0)
  for (const { id, kind } of rows) {
    if (kind !== 'delivery') continue
    const before = deliveries.get(id)
    if (before === undefined) run.violated('no event without its commit', `sale ${id}`)
    else deliveries.set(id, before + 1)
  }
  for (const [id, count] of deliveries)
    if (count !== 1) run.violated('each event is handled once', `sale ${id}: ${count} times`)
}
