import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'fenbu/lock'
import { blockingWork, ignore, LOCK_ENGINES, onEach, optionsOf } from '../setups.js'

const codes = ['LOCK_TIMEOUT', 'LOCK_UNREACHABLE']
const OPTIONS = { ttlMs: 60_000 }
/** On a busy machine, the caller may be interrupted before it has entered the queue. */
const QUEUED_MS = 200

const lock = (locks, name, options) => locks.lock(name, options)
const permit = (locks, name, options) => locks.permit(name, 1, options)
const lockAll = (locks, name, options) => locks.lockAll([`a-${name}`, name], options)
const workerNumber = (locks, name, options) => locks.workerNumber(name, { count: 1, ...options })

/** `rival` takes what conflicts with `take`. With `isHeld`, it has done so before the call. */
function taking(take, { rival = take, isHeld = false } = {}) {
  async function open({ url, direct, name, own }) {
    const locks = own(connect(url, OPTIONS))
    const others = own(connect(direct, OPTIONS))
    await Promise.all([locks.ready(), others.ready()])
    const holder = isHeld && (await rival(others, name))

    return {
      call: (options) => take(locks, name, options),
      undo: (lease) => lease?.close(),
      isLeft: () =>
        rival(others, name, { timeoutMs: 0 }).then(
          (lease) => lease.close().then(ignore),
          () => true,
        ),
      ...(holder && { blocked: () => sleep(QUEUED_MS), unblock: () => holder.close() }),
    }
  }
  return { codes, open }
}

export const rows = {
  ...onEach(LOCK_ENGINES, 'a free lock', { covers: optionsOf('lock LockOptions'), ...taking(lock) }),
  ...onEach(LOCK_ENGINES, 'a held lock', taking(lock, { isHeld: true })),
  ...onEach(LOCK_ENGINES, 'lockAll', { ...taking(lockAll), gate: { postgres: ['waiting'] } }),
  ...onEach(['fenbu', 'redis'], 'a held permit', taking(permit, { isHeld: true })),
  ...onEach(
    ['fenbu'],
    'a shared lock with an owner',
    taking((locks, name, options) => locks.lockShared(name, { owner: {}, ...options }), {
      rival: lock,
      isHeld: true,
    }),
  ),
  ...onEach(
    ['fenbu'],
    'a candidate',
    taking((locks, name, options) => locks.lead(name, ignore, options), { rival: lock, isHeld: true }),
  ),
  ...onEach(['fenbu'], 'a leader', {
    conditions: ['waiting'],
    open({ direct, name, own }) {
      const locks = own(connect(direct, OPTIONS))
      const { run, blocked } = blockingWork()
      const work = (term) => Promise.race([run(), once(term.signal, 'abort')])
      // The lock is free as soon as `lead` has rejected.
      const call = (options) =>
        locks.lead(name, work, options).finally(() => locks.lock(name, { timeoutMs: 0 }))
      return { call, blocked }
    },
  }),
  ...onEach(['fenbu', 'postgres', 'mysql', 'etcd'], 'workerNumber', {
    covers: optionsOf('lock WorkerOptions'),
    ...taking(workerNumber),
  }),
  ...onEach(LOCK_ENGINES, 'ready', {
    covers: optionsOf('lock Locks.ready(options)'),
    codes,
    open: ({ url, own }) => ({ call: (options) => own(connect(url, OPTIONS)).ready(options) }),
  }),
}
