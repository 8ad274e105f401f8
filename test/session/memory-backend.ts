/** A back end in memory. */
export function inMemory() {
  const [rows, users] = [new Map(), new Map()]
  let version = 0
  return {
    name: 'memory',
    read: async (key) => rows.get(key),
    async write(key, ifVersion, { text, user, formerUser }) {
      if (rows.get(key)?.version !== ifVersion) return undefined
      rows.set(key, { version: ++version, text })
      users.get(formerUser)?.delete(key)
      if (user) users.set(user, (users.get(user) ?? new Set()).add(key))
      return version
    },
    keysOf: async (user) => [...(users.get(user) ?? [])],
    /** Drops a record, as its TTL does. */
    expire: (key) => rows.delete(key),
    close: async () => {},
  }
}
