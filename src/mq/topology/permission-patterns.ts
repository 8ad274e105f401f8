type Access = 'configure' | 'write' | 'read'

export const ALL_ACCESS: readonly Access[] = ['configure', 'write', 'read']

/** The numbered suffix of a delay queue or a partition. */
const NUMBERED = /\.(delay\.\d+s|part\.\d+)$/

/** Collects names into the three regular expressions of a RabbitMQ user's permissions. */
export class PermissionPatterns {
  /** Names by the pattern that follows them. Names with the same one share it, because brokers limit the length. */
  readonly #names: Record<Access, Map<string, Set<string>>> = {
    configure: new Map(),
    write: new Map(),
    read: new Map(),
  }

  /** Allows `name`, followed by a match of `suffixPattern`. The name of a delay queue or partition allows its siblings too. */
  grant(accesses: readonly Access[], name: string, suffixPattern = ''): void {
    const stem = name.replace(NUMBERED, '')
    const suffix = escaped(name.slice(stem.length)).replace(/\d+/, '[0-9]+') + suffixPattern
    for (const access of accesses) {
      const bySuffix = this.#names[access]
      bySuffix.set(suffix, (bySuffix.get(suffix) ?? new Set<string>()).add(stem))
    }
  }

  patterns(): Record<Access, string> {
    return {
      configure: this.#pattern('configure'),
      write: this.#pattern('write'),
      read: this.#pattern('read'),
    }
  }

  #pattern(access: Access): string {
    const groups = [...this.#names[access]].map(
      ([suffix, names]) => `(${[...names].map(escaped).join('|')})${suffix}`,
    )
    return groups.length === 0 ? '^$' : `^(${groups.join('|')})$`
  }
}

export function escaped(name: string): string {
  return name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
}
