import { OWN_IDLE_MS, POSTGRES_BY_INDEX, postgresIdleLimit, postgresStatement } from '../connection/index.ts'
import type { Session } from '../session.ts'
import { connectionDefault, type DefaultsSession } from '../table-database.ts'
import type { Statement } from './table-sql.ts'

/** An unknown setting. A statement reads it to fail recognisably if the application has ended the transaction. */
export const ENDED = 'fenbu.ended_within'

const BEGIN = 'begin isolation level read committed'
const SET_IDLE_LIMIT = `select ${postgresIdleLimit(OWN_IDLE_MS)}`

/** Runs one `select`. Its rows travel as JSON text, so that booleans, numbers and arrays pass no type parser. */
export async function selectJson<Row>(
  session: Pick<Session, 'query'>,
  text: string,
  values?: readonly unknown[],
): Promise<readonly Row[]> {
  const rows = await session.query<{ json: string }>(
    `select to_json(selected)::text as json from (${text}) as selected`,
    values,
  )
  return rows.map(({ json }) => JSON.parse(json) as Row)
}

/**
 * Runs each statement in a READ COMMITTED transaction of its own. At a stricter default level the statement could fail, or
 * make a transaction of the application fail. After an error, `withSession` rolls back.
 */
export function readCommitted(
  session: Pick<Session, 'query' | 'defer' | 'commitsEachStatement' | 'origin' | 'crashesOnDisconnect'>,
): Pick<Session, 'query'> {
  if (session.commitsEachStatement) return session
  return {
    async query(text, values) {
      // Without an idle limit, the statement must commit by itself.
      if (session.crashesOnDisconnect && (await defaultsToReadCommitted(session)))
        return session.query(text, values)
      return inTransaction(session, [BEGIN], text, values)
    },
  }
}

/** Whether a statement outside of a transaction runs at READ COMMITTED. */
export const defaultsToReadCommitted: (session: DefaultsSession) => Promise<boolean> = connectionDefault(
  `select 'yes' as found where current_setting('transaction_isolation') = 'read committed'`,
)

/** Like a query of `readCommitted`, with the settings of `POSTGRES_BY_INDEX`. */
export function queryByIndex<Row>(
  session: Session,
  text: string,
  values: readonly unknown[],
): Promise<readonly Row[]> {
  return (
    session.queryByIndex?.(text, values) ?? inTransaction(session, [BEGIN, POSTGRES_BY_INDEX], text, values)
  )
}

async function inTransaction<Row>(
  session: Pick<Session, 'query' | 'defer' | 'crashesOnDisconnect'>,
  opening: readonly string[],
  text: string,
  values?: readonly unknown[],
): Promise<readonly Row[]> {
  if (session.defer) {
    for (const statement of opening) session.defer(statement)
    return session.query<Row>(`${text}; commit`, values)
  }

  for (const statement of opening) await session.query(statement)
  if (!session.crashesOnDisconnect) await session.query(SET_IDLE_LIMIT)
  const rows = await session.query<Row>(text, values)
  await session.query('commit')
  return rows
}

/** Sends statements with a constant text, and then one that ends the branch, in one message. */
export function queryAfter(session: Session, before: readonly Statement[], last: string): Promise<unknown> {
  if (!session.defer)
    return session.query(
      [...before.map(([text, values]) => postgresStatement(text, values)), last].join('; '),
    )
  for (const [text, values] of before) session.defer(text, values)
  return session.query(last)
}
