import type { CoordinatorRecord } from '../../../src/protocols/atomic-commit/index.ts'

/** The immutable tables of a file. A transaction creates new ones, which also serve as its redo data. */
export interface Tables {
  /** Head of the append-only list of rows. */
  readonly last: Row | undefined
  readonly outbox: readonly OutboxRow[]
  readonly decisions: readonly CoordinatorRecord[]
}

export interface Row {
  /** Id of the sale and of its event. */
  readonly id: number
  /** `sale`, `published`, `delivery`, or a barrier row of the inbox. */
  readonly kind: string
  /** Highest id in this and all earlier rows, so that a search can stop early. */
  readonly idMax: number
  readonly before: Row | undefined
}

export interface OutboxRow {
  readonly id: number
  readonly dueMs: number
}

export function withRow({ last, outbox, decisions }: Tables, id: number, kind: string): Tables {
  return { last: { id, kind, idMax: Math.max(id, last?.idMax ?? 0), before: last }, outbox, decisions }
}

export function withOutbox({ last, decisions }: Tables, outbox: readonly OutboxRow[]): Tables {
  return { last, outbox, decisions }
}

export function withDecision({ last, outbox, decisions }: Tables, record: CoordinatorRecord): Tables {
  if (record.type !== 'end') return { last, outbox, decisions: [...decisions, record] }
  const left = decisions.filter((kept) => kept.type === 'epoch' || kept.transaction !== record.transaction)
  return { last, outbox, decisions: left }
}

export function kindsOf({ last }: Tables, id: number): readonly string[] {
  const kinds: string[] = []
  for (let row = last; row && row.idMax >= id; row = row.before) if (row.id === id) kinds.push(row.kind)
  return kinds
}
