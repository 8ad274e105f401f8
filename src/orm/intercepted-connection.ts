import type { Interceptor, Send, TransactionOptions } from './orm.ts'
import { hasMethods } from './shape.ts'

type Method = (...args: unknown[]) => unknown
type Callback = (error: unknown, ...results: unknown[]) => void

/** The methods of `mysql2` that send through the object on which they are called. */
const DELEGATING: readonly unknown[] = ['promise', 'beginTransaction', 'commit', 'rollback']

/**
 * A proxy of a client of `pg` or a callback connection of `mysql2` whose statements pass through the interceptor. Streams and
 * cursors do not. `style`: whether a call without a callback returns a promise. `replaced`: members that the proxy overrides.
 */
export function interceptedConnection<Connection extends object>(
  connection: Connection,
  style: 'promises' | 'callbacks',
  { intercept }: TransactionOptions,
  replaced: object = {},
): Connection {
  const { query } = connection as { query: Method }
  const direct: Send = async (text) =>
    style === 'promises' ? query.call(connection, text) : withCallback(query.bind(connection), [text])
  const interceptor = intercept?.(direct)
  return new Proxy(connection, {
    get(_, name, proxy) {
      if (Object.hasOwn(replaced, name)) return Reflect.get(replaced, name)
      const member: unknown = Reflect.get(connection, name)
      if (typeof member !== 'function' || name === 'constructor') return member
      const method = member.bind(DELEGATING.includes(name) ? proxy : connection) as Method
      if (!interceptor) return method
      if (name === 'prepare') return preparing(method, interceptor)
      return name === 'query' || name === 'execute' ? intercepting(method, style, interceptor) : method
    },
  })
}

/** `prepare` of `mysql2`. The connection caches the statement for later transactions, so it stays unchanged. */
function preparing(prepare: Method, interceptor: Interceptor): Method {
  const wrapping: Method = (options, callback) => {
    const done = callback as Callback | undefined
    return prepare(options, (error: unknown, statement: { readonly execute: Method }) => {
      if (error) return done?.(error)
      const execute = intercepting(statement.execute.bind(statement), 'callbacks', interceptor)
      return done?.(null, Object.assign(Object.create(statement), { execute }))
    })
  }
  return intercepting(wrapping, 'callbacks', interceptor)
}

function intercepting(method: Method, style: 'promises' | 'callbacks', interceptor: Interceptor): Method {
  return (...args) => {
    const [statement, callback] = [args[0], args.at(-1)]
    if (hasMethods(statement, 'submit')) return method(...args)
    const { text, sql } = Object(statement) as { readonly text?: string; readonly sql?: string }
    const source = typeof statement === 'string' ? statement : (text ?? sql)
    if (typeof callback !== 'function')
      return style === 'promises' ? interceptor(source, async () => method(...args)) : method(...args)
    interceptor(source, () => withCallback(method, args.slice(0, -1))).then(
      (results) => callback(null, ...(results as unknown[])),
      (error) => callback(error),
    )
    return undefined
  }
}

function withCallback(method: Method, args: readonly unknown[]): Promise<readonly unknown[]> {
  return new Promise((resolve, reject) => {
    const callback: Callback = (error, ...results) => (error ? reject(error) : resolve(results))
    method(...args, callback)
  })
}
