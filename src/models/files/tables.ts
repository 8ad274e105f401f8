import type { CoordinatorRecord } from '../../atomic-commit/index.ts'

/** What a file has. Never changed: a transaction makes new ones, and those are its redo. */
export interface Tables {
  /** The newest of the rows that are only ever added. */
  readonly last: Row | undefined
  readonly outbox: readonly OutboxRow[]
  readonly decisions: readonly CoordinatorRecord[]
}

export interface Row {
  /** Of a sale, which is also that of its event. */
  readonly id: number
  /** `sale`, `published`, `delivery`, or a mark of the inbox. */
  readonly kind: string
  /** Of this row and those before it: a search ends where they are all lower. */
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
