import type { Mutant } from './mutant.ts'

const ON_SQLITE = ['test/session/sqlite.test.ts']
const RACES = ['test/session/races.long.test.ts']

export const SESSION_MUTANTS: readonly Mutant[] = [
  {
    id: 'session: a new session that a full Redis refuses is acknowledged',
    file: 'src/session/backends/redis.ts',
    find: "if (whenFull === 'refuse' || !isFull(error)) throw error",
    replace: "if (!isFull(error)) throw error; if (whenFull === 'refuse') return version",
    why: 'The user would get a cookie for a session that does not exist.',
    tests: ['test/platform/engines/conditions/conditions.interop.test.ts'],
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
    find: 'view.stored ? this.#patch(view, view.stored, after) :',
    replace:
      'view.stored ? this.#patch(view, view.stored, after).then((is) => is ?? this.#put(view, after)) :',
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
    file: 'src/session/core/transitions.ts',
    find: 'if (body === before.body || patch.size === 0',
    replace: 'if (true || patch.size === 0',
    why: 'A token refresh would undo a logout that deletes the user field.',
    tests: ['test/session/users.test.ts'],
    title: 'does not bring back a user that was deleted',
  },
  {
    id: 'session: destroy does not follow a regeneration',
    file: 'src/session/repository.ts',
    find: 'if (owner && endingOf(replaced).device !== undefined) await this.users.revokeDevice(owner.key, key)',
    replace: '',
    why: 'A logout would be lost if a parallel request regenerates first.',
    tests: ['test/session/regeneration.test.ts'],
    title: 'ends the session that a parallel request has regenerated',
  },
  {
    id: 'session: a login is not checked after its write',
    file: 'src/session/writer.ts',
    find: 'if (isContinued && ',
    replace: 'if (false && ',
    why: 'A revocation between the check and the write would miss the new session.',
    tests: RACES,
    title: "Passport's login races with destroyByHandle",
  },
  {
    id: 'session: a request ignores the revocation mark',
    file: 'src/session/devices.ts',
    find: 'mark === undefined && ',
    replace: '',
    why: 'A device record that is written just after a revocation would let the device log in again.',
    tests: RACES,
    title: '11.1 races with destroyByHandle',
  },
  {
    id: 'session: a change inside the user renews an ended session',
    file: 'src/session/core/transitions.ts',
    find: 'isSameUser ? EMPTY_BODY : body',
    replace: 'body',
    why: 'A token refresh would undo a logout.',
    tests: ON_SQLITE,
    title: 'a change inside the user field',
  },
]
