// Adapts the queries of an ORM to fenbu's statements: their values, their rows and their errors.
import { inlineParameters } from '../../platform/base/index.ts'
import type { SqlDialect } from '../../platform/engines/index.ts'
import {
  type BranchMark,
  driverErrorOf,
  hasMethods,
  type Orm,
  plainRows,
  type Query,
} from '../clients/internal.ts'
import { classifySqlError, mysqlStatement } from '../connection/index.ts'
import { ENDED } from '../dialects/postgres-queries.ts'
import type { LocalSession, Session } from '../session.ts'

/** Provides `deleteAtCommit` if the client allows it. */
export function commitOf({ sendWithCommit }: Orm, transaction: object): Pick<LocalSession, 'deleteAtCommit'> {
  if (!sendWithCommit) return {}
  return {
    deleteAtCommit(text, values, ifMissing) {
      // Reading the unknown setting fails, with an error that names it.
      const checked = `with removed as (${text} returning 1) select current_setting('${ENDED}') from removed having count(*) = 0`
      sendWithCommit(transaction, checked, values, (error) => {
        const { message, where } = Object(error)
        // An error with a context is that of one of the application's deferred triggers.
        if (where !== undefined) return error
        return String(message).includes(ENDED) ? ifMissing() : withRoleAdvice(error)
      })
    },
  }
}

/** The result of `tx.use` for an SQLite file. It is fenbu's own connection, whichever client the application has for that file. */
interface SqliteBranch extends BranchMark {
  query(text: string): Promise<{ readonly rows: readonly object[] }>
}

export function isSqliteBranch(transaction: unknown): transaction is SqliteBranch {
  return hasMethods(transaction, 'query') && (transaction as Partial<BranchMark>).isBranch === true
}

/** The branch itself refuses a statement after its end. */
export function sessionInSqliteBranch(branch: SqliteBranch): LocalSession {
  const query = queryOf('sqlite', async (text) => (await branch.query(text)).rows)
  return { query, isOwn: false, countsRows: () => false }
}

const ROLE_ADVICE = `fenbu: if you have switched to a tenant's role, send "set local role none" before you pass the transaction to fenbu and before your handler returns; otherwise grant the role its privileges on that table and its schema`

/** Adds the remedy to the error of one of fenbu's statements that lacks a privilege in the application's transaction. */
export function withRoleAdvice(error: unknown): unknown {
  const lacksPrivilege = classifySqlError('postgres', driverErrorOf(error)) === 'missing-privilege'
  return lacksPrivilege ? withAdvice(error, ROLE_ADVICE) : error
}

/** Extends the message of a driver's or an ORM's error. It keeps its class and its code, by which the application recognises it. */
export function withAdvice(error: unknown, advice: string): unknown {
  if (!(error instanceof Error) || error.message.includes(advice)) return error

  const { message, stack } = error
  const explained = `${message} (${advice})`
  Reflect.set(error, 'message', explained)
  // Node prints an error by its stack, which has a copy of the message.
  if (stack)
    Reflect.set(
      error,
      'stack',
      stack.replace(message, () => explained),
    )
  return error
}

/**
 * In the application's transaction errors stay the ORM's own, so that its retry logic recognises them. The exception is
 * the duplicate key of MySQL, which `insertIfAbsent` must recognise.
 */
export function queryOf(dialect: SqlDialect, query: Query, unwrapsErrors = true): Session['query'] {
  return async <Row>(text: string, values: readonly unknown[] = []) => {
    try {
      const rows = await (dialect === 'postgres'
        ? query(text, values)
        : query(LITERALS[dialect](text, values), []))
      return plainRows<Row>(rows, text)
    } catch (error) {
      const inner = driverErrorOf(error)
      // The dialect is fixed on purpose: the errors of other databases do not match, and stay the ORM's own.
      const isMysqlDuplicate = classifySqlError('mysql', inner) === 'duplicate-key'
      throw unwrapsErrors || isMysqlDuplicate ? inner : error
    }
  }
}

/** Each ORM has its own placeholders for these databases, but all accept hexadecimal literals. */
const LITERALS = {
  mysql: mysqlStatement,
  sqlite: (text: string, values: readonly unknown[]): string =>
    inlineParameters(text, 'sqlite', values, (value) =>
      typeof value === 'string' ? `cast(x'${Buffer.from(value).toString('hex')}' as text)` : String(value),
    ),
}
