import type { Mutant } from './mutant.ts'

const ON_SQLITE = ['test/session/sqlite.test.ts']

export const SESSION_MUTANTS: readonly Mutant[] = [
  {
    id: 'session: a new session that a full Redis refuses is acknowledged',
    file: 'src/session/backends/redis.ts',
    find: "if (whenFull === 'refuse' || !isFull(error)) throw error",
    replace: "if (!isFull(error)) throw error; if (whenFull === 'refuse') return version",
    why: 'The user would get a cookie for a session that does not exist.',
    tests: ['test/engines/conditions/conditions.interop.test.ts'],
    title: 'Redis: full store',
  },
  {
    id: 'session: a save after a conflict writes all fields',
    file: 'src/session/core/update.ts',
    find: 'body === before.body ? joinFields(after.fields)',
    replace: 'true ? joinFields(after.fields)',
    why: 'Overlapping requests would overwrite the changes of each other.',
    tests: ON_SQLITE,
    title: 'no interleaving of two requests loses an update or a deletion',
  },
  {
    id: 'session: the save of an ended session creates it again',
    file: 'src/session/repository.ts',
    find: 'return hasEnded ? undefined : stored\n  }\n\n  /** Creates a session',
    replace: 'return hasEnded ? this.#put(checkout, after) : stored\n  }\n\n  /** Creates a session',
    why: 'A slow request would undo a logout.',
    tests: ON_SQLITE,
    title: 'a slow request does not bring a session back',
  },
  {
    id: 'session: the id is stored without hashing',
    file: 'src/session/repository.ts',
    find: "return storeKey(this.#options.namespace, 'session', id)",
    replace: 'return id',
    why: 'A copy of the store would contain valid cookies.',
    tests: ON_SQLITE,
    title: 'the table holds neither a session id nor the reserved property',
  },
  {
    id: 'session: a slow save brings back a deleted user',
    file: 'src/session/repository.ts',
    find: 'if (body === before.body || patch.size === 0',
    replace: 'if (true || patch.size === 0',
    why: 'A token refresh would undo a logout that deletes the user field.',
    tests: ['test/session/users.test.ts'],
    title: 'does not bring back a user that was deleted',
  },
  {
    id: 'session: regenerate ignores the fence',
    file: 'src/session/users.ts',
    find: 'return (await this.#records.read(this.#fenceKey(userKey, origin))) !== undefined',
    replace: 'return false',
    why: 'A device that regenerates fast enough would outlive a revocation.',
    tests: ON_SQLITE,
    title: 'a device that regenerates before every call',
  },
  {
    id: 'session: a change inside the user renews an ended session',
    file: 'src/session/repository.ts',
    find: 'isRenewal ? EMPTY_BODY : body',
    replace: 'body',
    why: 'A token refresh would undo a revocation.',
    tests: ON_SQLITE,
    title: 'a change inside the user field',
  },
]
