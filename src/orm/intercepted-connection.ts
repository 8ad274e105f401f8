import type { Interceptor, Send, TransactionOptions } from './orm.ts'
import { hasMethods } from './shape.ts'

type Method = (...args: unknown[]) => unknown
type Callback = (error: unknown, ...results: unknown[]) => void

/**
 * A proxy of a connection of `pg` or `mysql2` whose `query` and `execute` pass through the interceptor. Streams and cursors
 * do not. `style`: whether a call without a callback returns a promise. `replaced`: members that the proxy overrides.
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
      // The promise wrapper of mysql2 sends through the object that has created it.
      const method = member.bind(name === 'promise' ? proxy : connection) as Method
      return interceptor && (name === 'query' || name === 'execute')
        ? intercepting(method, style, interceptor)
        : method
    },
  })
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
