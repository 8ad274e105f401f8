// Wraps a driver, and recognises the writes of the workload by their SQL, so that the product needs no hook for faults.
import { ownerWriteOf, parentWriteOf } from '../../../sim/models/workflow/write-kinds.ts'
import { runningStep } from '../../../src/platform/step/index.ts'
import type { Database } from './databases.ts'

export interface Point {
  /** A write of the owner, or `insert`, `claim`, `signal`, `cancel`, `guarded action` or `guarded compensation`. */
  readonly write: string
  /** A write is `during` its transaction when only the commit is missing. One that commits by itself has no such phase. */
  readonly phase: 'before' | 'during' | 'after'
}

export interface Hit extends Point {
  /** The record that the write stores, if it stores one. */
  readonly record?: object
  /** True if an open transaction of the process may lock the run's row, which prevents a takeover. */
  readonly locksRun: boolean
  /** True if a guarded function is in its transaction. On a slow machine, a renewal of the lease can fall into that time. */
  readonly locksBarrier: boolean
}

/** Calls `onPoint` synchronously at each point. If that throws, the statement fails, and its connection is destroyed. */
export function watchWrites(
  { dialect, client }: Database,
  onPoint: (hit: Hit) => void,
  leaseClient?: object,
): void {
  const writesOf = writeRecognizer()
  const lockingConnections = new Set()
  const guardedConnections = new Set()
  /** A worker gives up a late statement, which may still commit. It is `after` such a write once it has read the record. */
  const givenUp = new Set<Pick<Hit, 'write' | 'record'>>()

  /** Returns a function to call before each statement of one connection. That returns the handlers of the statement's end. */
  function watchConnection(destroy: () => void) {
    let transaction: { writes: object[] } | undefined
    const reach = (phase, writes = []) => {
      try {
        for (const write of writes)
          onPoint({
            ...write,
            phase,
            locksRun: lockingConnections.size > 0,
            locksBarrier: guardedConnections.size > 0,
          })
      } catch (error) {
        destroy()
        throw error
      }
    }

    const giveUp = (writes = []) => {
      for (const write of writes) if (write.record) givenUp.add(write)
    }
    const noticeGivenUp = (rows) => {
      for (const write of givenUp)
        if (rows.some((row) => row?.record && containsWrite(JSON.parse(row.record), write.record))) {
          givenUp.delete(write)
          reach('after', [write])
        }
    }

    return (text: string, values = []) => {
      // On PostgreSQL, one message may carry a statement together with its BEGIN, its COMMIT or both.
      const begins = text.startsWith('begin')
      const commits = text.startsWith('commit') || text.endsWith('; commit')
      const isCommit = commits && !begins
      if (isCommit || text.startsWith('rollback')) {
        const writes = isCommit ? transaction?.writes : undefined
        reach('during', writes)
        transaction = undefined
        lockingConnections.delete(destroy)
        guardedConnections.delete(destroy)
        return { answered: () => reach('after', writes), failed: () => giveUp(writes) }
      }

      // Only a claim is a write of its own after the first of a transaction.
      const isLater = transaction?.writes.length > 0
      const writes = isLater && !text.includes('takeovers = takeovers +') ? [] : writesOf(text, values)
      reach('before', writes)
      if (writes[0]?.write.startsWith('guarded')) guardedConnections.add(destroy)
      if (transaction && text.includes('fenbu_workflow') && /\b(?:update|insert)\b/.test(text))
        lockingConnections.add(destroy)
      return {
        answered(rows = []) {
          if (begins && !commits) transaction = { writes: [] }
          if (transaction && dialect === 'sqlite') lockingConnections.add(destroy)
          if (transaction) transaction.writes.push(...writes)
          else reach('after', writes)
          noticeGivenUp(rows)
        },
        failed() {
          if (commits || !(begins || transaction)) giveUp([...(transaction?.writes ?? []), ...writes])
        },
      }
    }
  }

  if (dialect === 'sqlite')
    wrapSqlite(
      client,
      watchConnection(() => {}),
    )
  else
    for (const pool of [client, leaseClient].filter(Boolean))
      wrapPool(pool, dialect === 'postgres' ? 'connect' : 'getConnection', watchConnection)
}

/** True if a stored record is the written one, or a later one of the same run. */
export function containsWrite(stored, written): boolean {
  return (
    stored.uid === written.uid &&
    stored.revision >= written.revision &&
    stored.signals.length >= written.signals.length &&
    (!written.parent?.isWaiting || stored.parent.isWaiting) &&
    (!written.outcome || stored.outcome !== undefined)
  )
}

function wrapPool(pool, checkout: string, watchConnection): void {
  const connect = pool[checkout].bind(pool)
  pool[checkout] = async (callback) => {
    // `pool.query` of pg passes a callback. The workload uses it only for reads.
    if (callback) return connect(callback)
    const client = await connect()
    const { query } = Object.getPrototypeOf(client)
    const before = watchConnection(() =>
      client.destroy ? client.destroy() : client.connection.stream.destroy(),
    )

    client.query = async (statement, ...rest) => {
      const { answered, failed } = before(statement.text ?? statement.sql ?? statement, statement.values)
      const result = await Promise.resolve(query.call(client, statement, ...rest)).catch((error) => {
        failed()
        throw error
      })
      // pg answers with one or several results, and mysql2 with the rows and the fields.
      answered([result].flat().flatMap((each) => each?.rows ?? each))
      return result
    }
    return client
  }
}

function wrapSqlite(database, before): void {
  const exec = database.exec.bind(database)
  const prepare = database.prepare.bind(database)
  const watched = (text: string, run) => {
    const { answered } = before(text)
    const result = run()
    answered()
    return result
  }

  database.exec = (text) => watched(text, () => exec(text))
  database.prepare = (text) => {
    const statement = prepare(text)
    return {
      columns: () => statement.columns(),
      all: () => watched(text, () => statement.all()),
      run: () => watched(text, () => statement.run()),
    }
  }
}

/** An update is recognised by comparing its record with the previous one, which this process must have written too. */
function writeRecognizer() {
  const records = new Map()

  return (text: string, values: readonly unknown[]) => {
    if (/insert .*fenbu_barrier/s.test(text))
      return [{ write: runningStep().operation === 'action' ? 'guarded action' : 'guarded compensation' }]

    // A batch has several records, which on PostgreSQL are the lines of one text.
    const writes = [...values, ...literalsOf(text)]
      .flatMap((value) => String(value).split('\n'))
      .filter((value) => value.includes('"journal":'))
      .flatMap((json) => writeOf(JSON.parse(json), text) ?? [])
    return text.includes('takeovers = takeovers +') ? [...writes, { write: 'claim' }] : writes
  }

  function writeOf(record, text: string) {
    // Only the owner's writes raise the revision. After a failed one, its next write has the same revision.
    const same = records.get(`${record.uid} ${record.revision}`)
    const cancels = same && record.outcome?.type === 'cancelled' && !same.outcome
    if (same && record.parent && (record.parent.isWaiting !== same.parent.isWaiting || cancels))
      return { write: parentWriteOf(same, record), record }
    if (same && record.signals.length > same.signals.length) return { write: 'signal', record }
    if (cancels) return { write: 'cancel', record }

    records.set(`${record.uid} ${record.revision}`, record)
    if (text.includes('insert into') && record.revision === 0) return { write: 'insert', record }
    if (record.continued && record.journal.length === 0) return { write: 'continuation', record }
    const previous = records.get(`${record.uid} ${record.revision - 1}`)
    return previous && { write: ownerWriteOf(previous, record), record }
  }
}

/** The escape strings of PostgreSQL, in which fenbu writes a backslash as a number, and the hexadecimal strings of the other databases. */
function literalsOf(text: string): string[] {
  return [...text.matchAll(/\b([Ex])'((?:[^'\\]|\\.|'')*)'/g)].map(([, prefix, body]) =>
    prefix === 'x'
      ? Buffer.from(body, 'hex').toString()
      : body.replaceAll("''", "'").replaceAll('\\134', '\\'),
  )
}
