import { visitConverted } from './value-warnings.ts'

/**
 * Returns a handler's context that `JSON.stringify` accepts. If `data`, one of its members, holds a bigint, the
 * context gets a `toJSON`, which a spread copies too. On `data` itself, that would change how RPC encodes it.
 */
export function loggable<Context extends object>(context: Context, data: unknown): Context {
  visitConverted(data, (value) => {
    if (typeof value === 'bigint') Object.assign(context, { toJSON: withDigits })
  })
  return context
}

function withDigits(this: object): unknown {
  const replacer = (_key: string, value: unknown): unknown =>
    typeof value === 'bigint' ? String(value) : value
  return JSON.parse(JSON.stringify({ ...this, toJSON: undefined }, replacer))
}
