// The column `journal` of a queue on MySQL: lines of JSON, which are replayed in their order. A statement appends its change
// without reading the row, so it cannot lose a race to another process (ADR 250).
import { refusesTryLock } from '../../core/index.ts'
import type { RowChange, StoredEntry } from '../sql/lock-rows.ts'

/** A queue after some lines. As the first line, it replaces the lines that have led to it. */
export interface QueueState {
  /** The highest token so far. Microseconds since 1970 are safe integers until the year 2255. */
  readonly token: number
  readonly entries: readonly StoredEntry[]
}

/** A change, with the start of its statement in microseconds since 1970. */
type ChangeLine = readonly [atUs: number, change: RowChange]

const EMPTY: QueueState = { token: 0, entries: [] }

/** The result depends only on the text, so all processes agree on each grant, refusal and token. */
export function replay(journal: string): QueueState {
  let state = EMPTY
  for (const text of journal.split('\n').slice(0, -1)) {
    const line: QueueState | ChangeLine = JSON.parse(text)
    state = 'token' in line ? line : changed(state, ...line)
  }
  return state
}

/** A grant needs no mark, because each waiter reads the whole queue. */
export function needsLine({ remove, renew, add }: RowChange): boolean {
  return remove.length + Object.keys(renew).length + add.length > 0
}

export function stateLine(state: QueueState): string {
  return `${JSON.stringify(state)}\n`
}

/** The SQL for the line of a change. The arguments are expressions for the server's time and for the change as JSON. */
export function changeLineSql(nowUs: string, change: string): string {
  return `concat('[', ${nowUs}, ',', ${change}, ']', x'0a')`
}

export function unexpired(entries: readonly StoredEntry[], nowMs: number): readonly StoredEntry[] {
  return entries.filter(({ ends }) => ends > nowMs)
}

function changed(state: QueueState, atUs: number, { remove, renew, add }: RowChange): QueueState {
  const atMs = Math.floor(atUs / 1_000)
  const entries = unexpired(state.entries, atMs)
    .filter(({ id }) => !remove.includes(id))
    .map((entry) => {
      // A statement that has waited for the row carries an earlier time than the one before it, and must not shorten a lease.
      const ttlMs = renew[entry.id]
      return ttlMs === undefined ? entry : { ...entry, ends: Math.max(entry.ends, atMs + ttlMs) }
    })

  // A token follows the clock, so that it rises even after a sweep or a failover has lost the row.
  let { token } = state
  for (const { entry, ttlMs, isTry } of add) {
    if (entries.some(({ id }) => id === entry.id) || (isTry && refusesTryLock(entries, entry))) continue
    token = Math.max(token + 1, atUs)
    entries.push({ ...entry, token: String(token), ends: atMs + ttlMs })
  }
  return { token, entries }
}
