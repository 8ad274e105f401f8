/** Puts a prefix in front of every `key` and `range_end` of a request, at any depth. */
export function prefixKeys<Request>(request: Request, prefix: Buffer): Request {
  return mapKeys(request, (key) => Buffer.concat([prefix, key])) as Request
}

/** Removes the prefix from every `key` of a reply. */
export function stripKeys<Reply>(reply: Reply, prefix: Buffer): Reply {
  return mapKeys(reply, (key) => key.subarray(prefix.length)) as Reply
}

function mapKeys(value: unknown, change: (key: Buffer) => Buffer): unknown {
  if (Array.isArray(value)) return value.map((item) => mapKeys(item, change))
  if (typeof value !== 'object' || value === null) return value
  const fields = Object.entries(value).map(([name, field]) =>
    (name === 'key' || name === 'range_end') && typeof field === 'string'
      ? [name, change(Buffer.from(field, 'base64')).toString('base64')]
      : [name, mapKeys(field, change)],
  )
  return Object.fromEntries(fields)
}
