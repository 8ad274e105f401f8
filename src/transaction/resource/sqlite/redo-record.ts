import { txError } from '../../../sql/internal.ts'
import { collationOf, rowColumns, type Shape } from './shape.ts'
import { isRawText, placeholder, quoted, type Value } from './values.ts'

// The text in `fenbu_prepared.redo`: a JSON array of entries `[statement, values, note]`.
//
// Version 1 has no notes. In version 2 the note of the first entry is the header, and that of each row says what its
// statement does, so that the statement can be built again for a changed schema. A process that knows only version 1 ignores
// the notes and runs the statements, and so can still commit the branch.

const REDO_VERSION = 2

/** The net effect of a branch on one table: first the deletes, then the inserts. An update is one of each. */
export interface TableChanges {
  readonly shape: Shape
  /**
   * The key of each row. A hidden rowid is followed by the row's primary key, or by all its columns if it has none, so that
   * the row can be verified, and found again after a VACUUM.
   */
  readonly deleted: readonly (readonly Value[])[]
  /** Values for `rowColumns(shape)`. */
  readonly inserted: readonly (readonly Value[])[]
}

export interface Redo {
  /** `PRAGMA schema_version` at the vote. */
  readonly schemaVersion: number
  readonly tables: readonly TableChanges[]
  /** Statements that set fields of the file header. */
  readonly pragmas: readonly string[]
}

interface Header {
  readonly version: number
  readonly schemaVersion: number
  readonly shapes: readonly Shape[]
}

/** `rawText`: the indexes of values that are stored as blobs, which version 1 can bind, and are text. */
type Note = readonly [type: 'deleted' | 'inserted', table: number, ...rawText: number[]]

export type Entry = readonly [statement: string, values: readonly Value[], note?: Note]

export function encodeRedo({ schemaVersion, tables, pragmas }: Redo): string {
  const header: Header = { version: REDO_VERSION, schemaVersion, shapes: tables.map(({ shape }) => shape) }
  const rows = tables.flatMap(({ shape, deleted, inserted }, table) => [
    ...deleted.map((values) => entryOf(deleteStatement(shape, values), values, ['deleted', table])),
    ...inserted.map((values) =>
      entryOf(insertStatement(shape.name, rowColumns(shape), values), values, ['inserted', table]),
    ),
  ])
  return JSON.stringify([['select 1', [], header], ...rows, ...pragmas.map((pragma) => [pragma, []])])
}

/** The entries of a record, and its header unless it has version 1. Fails with `TX_UNAVAILABLE` for a later version. */
export function decodeRedo(text: string): { readonly header?: Header; readonly entries: readonly Entry[] } {
  const entries = JSON.parse(text) as readonly Entry[]
  const header = entries[0]?.[2] as Header | undefined
  if (header === undefined) return { entries }
  if (header.version === REDO_VERSION) return { header, entries: entries.slice(1) }
  const why = `the redo record has version ${header.version}, and this fenbu reads up to ${REDO_VERSION}: upgrade it`
  throw txError('TX_UNAVAILABLE', why)
}

/** The inverse of `encodeRedo`. */
export function redoOf({ schemaVersion, shapes }: Header, entries: readonly Entry[]): Redo {
  const tables = shapes.map((shape) => ({ shape, deleted: [] as Value[][], inserted: [] as Value[][] }))
  const pragmas: string[] = []
  for (const [statement, values, note] of entries) {
    if (note === undefined) {
      pragmas.push(statement)
      continue
    }
    const [type, table, ...rawText] = note
    tables[table]![type].push(
      values.map((value, i) => (rawText.includes(i) ? `x${String(value).slice(1)}` : value)),
    )
  }
  return { schemaVersion, tables, pragmas }
}

/** The columns that the values of a deleted row belong to. */
export function deletedColumns(shape: Shape, values: readonly Value[]): readonly string[] {
  if (!shape.hasHiddenKey) return shape.key
  return values.length > shape.columns.length ? rowColumns(shape) : [...shape.key, ...shape.primary]
}

export function deleteStatement(shape: Shape, values: readonly Value[]): string {
  const columns = deletedColumns(shape, values).map(quoted)
  const wanted = values.map((value, i) => `${placeholder(value, i)}${collationOf(shape, i)}`)
  return `delete from main.${quoted(shape.name)} where (${columns}) is (${wanted})`
}

/** `OR ABORT` overrides an `ON CONFLICT` clause of the table, which could replace another row. */
export function insertStatement(table: string, columns: readonly string[], values: readonly Value[]): string {
  return `insert or abort into main.${quoted(table)} (${columns.map(quoted)}) values (${values.map(placeholder)})`
}

function entryOf(statement: string, values: readonly Value[], note: Note): Entry {
  const rawText = values.flatMap((value, i) => (isRawText(value) ? [i] : []))
  const stored = values.map((value) => (isRawText(value) ? `b${value.slice(1)}` : value))
  return [statement, stored, [...note, ...rawText]]
}
