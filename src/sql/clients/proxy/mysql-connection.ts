import { type EventEmitter, errorMonitor } from 'node:events'
import { callBack, ignoreRelease, overriding, resultsOf, withoutCallback } from './callbacks.ts'
import { type Guard, refusalOf } from './guard.ts'

/** A connection or a prepared statement of `mysql2`, with promises or with callbacks. */
type Driver = Record<'query' | 'execute' | 'prepare', (...values: unknown[]) => unknown> & {
  readonly connection?: Driver
  readonly config?: object
}

/** Calls a method of the driver, and resolves with its results: `[rows, fields]` for a statement. */
type Call = (
  target: Driver,
  method: 'query' | 'execute' | 'prepare',
  values: readonly unknown[],
) => Promise<unknown>

/** Rejects when the connection is destroyed: the driver then leaves statements unanswered. */
type Watch = <Result>(answer: Promise<Result>) => Promise<Result>

const UNWATCHED: Watch = (answer) => answer

/** A `Query` of the driver, which reports rows and errors as events. */
type Command = EventEmitter & { sql: unknown; readonly onResult?: unknown }

/**
 * A connection of `mysql2/promise` whose statements pass through the guard. So do those of its `connection`, which has the
 * callback interface that most ORMs use.
 */
export function mysqlConnectionProxy<Target extends object>(
  target: Target,
  guard: Guard,
  watch: Watch = UNWATCHED,
): Target {
  const connection = target as Driver
  const call: Call = async (on, method, values) => watch(on[method](...values) as Promise<unknown>)
  const statementOf = (statement: Driver, execute: Method): object => overriding(statement, { execute })
  const beneath = connection.connection
  return overriding(target, {
    ...guardedMethods(connection, guard, call, statementOf),
    ...lifecycleMethods(guard),
    connection: beneath && mysqlCallbackProxy(beneath, guard, watch),
  })
}

type Method = (...values: unknown[]) => Promise<unknown>

function guardedMethods(
  connection: Driver,
  guard: Guard,
  call: Call,
  statementOf: (statement: Driver, execute: Method) => object,
): Record<string, Method> & Record<'query' | 'execute' | 'prepare', Method> {
  /** MySQL cannot prepare savepoint statements, so a translated text always goes to `query`. */
  const send = (statement: unknown, values: readonly unknown[], unchanged: () => Promise<unknown>) =>
    guard.send(sqlOf(statement), (sql) =>
      sql === sqlOf(statement)
        ? unchanged()
        : call(connection, 'query', [withSql(statement, sql), ...values]),
    )
  const sending =
    (method: 'query' | 'execute'): Method =>
    (statement, ...values) =>
      send(statement, values, () => call(connection, method, [statement, ...values]))
  const query = sending('query')
  const refusing =
    (method: string): Method =>
    () =>
      Promise.reject(refusalOf(guard, method))
  return {
    query,
    execute: sending('execute'),
    async prepare(statement) {
      const prepared = await guard.send(undefined, () => call(connection, 'prepare', [statement]))
      const own = (Array.isArray(prepared) ? prepared[0] : prepared) as Driver
      const lent = statementOf(own, (...values) => send(statement, [], () => call(own, 'execute', values)))
      return Array.isArray(prepared) ? [lent] : lent
    },
    beginTransaction: () => query('begin'),
    commit: () => query('commit'),
    rollback: () => query('rollback'),
    changeUser: refusing('changeUser'),
    reset: refusing('reset'),
    end: refusing('end'),
  }
}

function lifecycleMethods(guard: Guard): object {
  const destroy = (): void => void guard.setRollbackOnly('its connection was destroyed')
  return {
    release: ignoreRelease,
    [Symbol.dispose]: ignoreRelease,
    [Symbol.asyncDispose]: ignoreRelease,
    destroy,
    close: destroy,
  }
}

/** The same for a connection with callbacks, of `mysql2` or `mysql`. */
export function mysqlCallbackProxy(target: object, guard: Guard, watch: Watch = UNWATCHED): object {
  const connection = target as Driver
  const call: Call = (on, method, values) => watch(resultsOf((done) => on[method](...values, done)))
  const callingBack =
    (method: Method, withEvents?: (...values: unknown[]) => unknown) =>
    (...given: unknown[]): unknown => {
      const [values, callback] = withoutCallback(given)
      if (!callback && withEvents) return withEvents(...values)
      // Without a callback a failure is an unhandled rejection, as the driver's is an unhandled error event.
      const results = method(...values) as Promise<unknown[]>
      return callback && callBack(results, callback)
    }

  /** For a command that the driver creates only when it sends it. The caller expects it at once, so it cannot wait. */
  const sendAtOnce = (sql: unknown, start: () => unknown): unknown => {
    if (!guard.isIdle && guard.allowsUnchecked && !guard.revocation()) return start()
    if (!guard.isIdle) throw guard.refusal(EXECUTE_NEEDS_CALLBACK)

    let command: Command | undefined
    const sent = guard.send(sql, (translated) => {
      command = (translated === sql ? start() : connection.query(translated)) as Command
      return watch(endOf(command))
    })
    // The command reports its own errors.
    sent.catch(() => {})
    if (command === undefined) throw guard.refusal(EXECUTE_NEEDS_CALLBACK)
    return command
  }

  const methods = guardedMethods(connection, guard, call, (statement, execute) =>
    overriding(statement, {
      execute: callingBack(execute, (...values) =>
        sendAtOnce(Reflect.get(statement, 'query'), () => statement.execute(...values)),
      ),
    }),
  )
  return overriding(connection, {
    ...Object.fromEntries(Object.entries(methods).map(([name, method]) => [name, callingBack(method)])),
    ...lifecycleMethods(guard),
    // A pooled connection of `mysql` has no `createQuery`.
    query: callingBack(methods.query, (...values) =>
      'createQuery' in connection.constructor
        ? queryWithEvents(connection, guard, watch, values)
        : sendAtOnce(sqlOf(values[0]), () => connection.query(...values)),
    ),
    execute: callingBack(methods.execute, (...values) =>
      sendAtOnce(sqlOf(values[0]), () => connection.execute(...values)),
    ),
  })
}

const EXECUTE_NEEDS_CALLBACK =
  'execute() without a callback cannot wait for earlier statements, or follow a failed one: pass a callback, or use query()'

/** Returns the command at once, as the driver does, and sends it after the earlier statements. */
function queryWithEvents(connection: Driver, guard: Guard, watch: Watch, values: unknown[]): Command {
  const { createQuery } = connection.constructor as unknown as { createQuery(...values: unknown[]): Command }
  const isCommand = typeof (values[0] as Partial<Command> | null)?.emit === 'function'
  const command = isCommand
    ? (values[0] as Command)
    : createQuery(values[0], values[1], undefined, connection.config)
  let isSent = false
  guard
    .send(command.sql, (sql) => {
      connection.query(Object.assign(command, { sql }))
      isSent = true
      return watch(endOf(command))
    })
    .catch((error) => {
      if (isSent) return
      process.nextTick(() => {
        if (typeof command.onResult === 'function') command.onResult(error)
        else command.emit('error', error)
        command.emit('end')
      })
    })
  return command
}

function endOf(command: Command): Promise<void> {
  return new Promise((resolve, reject) => command.once(errorMonitor, reject).once('end', resolve))
}

function sqlOf(statement: unknown): unknown {
  return typeof statement === 'object' ? (statement as Partial<Command> | null)?.sql : statement
}

function withSql(statement: unknown, sql: unknown): unknown {
  if (typeof statement !== 'object') return sql
  return { ...statement, sql, values: Reflect.get(statement!, 'values') }
}
