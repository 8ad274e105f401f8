/**
 * Returns a handler's context that `JSON.stringify` accepts. If `data`, one of its members, holds a bigint, the
 * context gets a `toJSON`, which a spread copies too. On `data` itself, that would change how RPC encodes it.
 */
export function loggable<Context extends object>(context: Context, data: unknown): Context {
  try {
    if (hasBigint(data)) Object.assign(context, { toJSON: withDigits })
  } catch {
    // A getter has failed, or the data has a cycle. The handler must still run.
  }
  return context
}

function hasBigint(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return typeof value === 'bigint'
  const fields = value as Readonly<Record<string, unknown>>
  if (typeof fields['toJSON'] === 'function' || ArrayBuffer.isView(value)) return false
  if (Array.isArray(value)) return value.some(hasBigint)

  for (const key in fields) if (hasBigint(fields[key])) return true
  return false
}

function withDigits(this: object): unknown {
  const replacer = (_key: string, value: unknown): unknown =>
    typeof value === 'bigint' ? String(value) : value
  return JSON.parse(JSON.stringify({ ...this, toJSON: undefined }, replacer))
}
