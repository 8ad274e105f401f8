import { describe, expect, test } from 'vitest'
import { isRunning, type LockOwner, thisProcess } from '../../../src/platform/host/disk/lock-owner.ts'

const OUTERMOST = 'pid:[4026531836]'
const here: LockOwner = { pid: 1, start: '5', boot: 'b', namespace: OUTERMOST, machine: 'host id' }
const dead = 999_999_999

describe('the owner of a lock file', () => {
  test.each<[string, boolean | undefined, LockOwner, LockOwner]>([
    ['is dead here', false, { ...here, pid: dead }, here],
    ['cannot be seen in another container', undefined, { ...here, pid: dead, namespace: 'other' }, here],
    ['cannot be seen on another machine', undefined, { ...here, boot: 'c', machine: 'other id' }, here],
    ['is dead when this machine was started anew', false, { ...here, boot: 'c' }, here],
    [
      'cannot be seen when a container has the same name elsewhere',
      undefined,
      { ...here, boot: 'c', namespace: 'n' },
      { ...here, namespace: 'n' },
    ],
    [
      'cannot be seen when machines have no id',
      undefined,
      { ...here, boot: 'c', machine: 'host ' },
      { ...here, machine: 'host ' },
    ],
  ])('%s', (_title, expected, holder, judge) => {
    expect(isRunning(holder, judge)).toBe(expected)
  })

  test('is running if it is this process, and not if it only has the same process id', () => {
    expect(isRunning(thisProcess())).toBe(true)
    if (process.platform === 'linux') expect(isRunning({ ...thisProcess(), start: '1' })).toBe(false)
  })
})
