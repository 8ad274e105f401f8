import { describe, expect, it } from 'vitest'
import { readFenceHeader } from '../../src/lock/core/index.ts'
import { connect, fenced, fenceMetadata, type Lease, MemoryFence, SqlFence } from '../../src/lock/index.ts'
import { openFileBank } from '../transaction/file-bank.ts'

const token = (value: bigint, domain = 'a') => ({ domain, value })
const refused = expect.objectContaining({ code: 'LOCK_FENCED_OFF' })

describe('a fence in memory', () => {
  it('takes the token of the last holder again, and none of an earlier one', () => {
    const fence = new MemoryFence()
    for (const value of [3n, 3n, 7n]) fence.check('x', token(value))
    expect(() => fence.check('x', token(6n))).toThrow(refused)
    fence.check('y', token(1n))
  })

  it('cannot compare tokens of two domains, and accepts any after forget()', () => {
    const fence = new MemoryFence()
    fence.check('x', token(3n))
    expect(() => fence.check('x', token(9n, 'b'))).toThrow(refused)
    fence.forget('x')
    fence.check('x', token(1n, 'b'))
  })
})

describe('a fence in a database', () => {
  const fence = new SqlFence({ dialect: 'sqlite' })

  it('works in a file of openSqlite', async () => {
    const { left } = await openFileBank()
    await left.query(fence.ensureTable)
    const execute = async (text: string, values: readonly string[]) =>
      (await left.query(text, values)).rowCount
    for (const value of [9n, 10n, 10n]) await fence.check(execute, 'x', token(value))
    await expect(fence.check(execute, 'x', token(9n))).rejects.toEqual(refused)
  })

  it('does not blame a later holder for a result that is no count', async () => {
    const execute = async () => ({ rowCount: 1 })
    await expect(fence.check(execute as never, 'x', token(1n))).rejects.toMatchObject({
      code: 'OPTION_INVALID',
      message: expect.stringContaining('rowCount'),
    })
  })

  it('writes nothing for an invalid token', async () => {
    const execute = () => Promise.reject(new Error('nothing is to be run'))
    for (const given of [undefined, 1n, { token: token(1n) }])
      await expect(fence.check(execute, 'x', given as never)).rejects.toMatchObject({
        code: 'OPTION_INVALID',
      })
  })
})

describe('a token', () => {
  it('survives as text', () => {
    const [header] = Object.values(fenceMetadata(token(2n ** 62n, '3f2a')))
    expect(readFenceHeader(header!)).toEqual(token(2n ** 62n, '3f2a'))
    for (const text of ['', '3f2a', '3f2a/', '/1', 'a/b/1', 'a/-1', 'a/1.5', `a/${'9'.repeat(20)}`])
      expect(readFenceHeader(text)).toBeUndefined()
  })

  it('is checked at run time where the type is unknown', () => {
    expect(() => fenced({ name: 'sku/42' } as Lease)).toThrow(
      expect.objectContaining({ code: 'LOCK_NOT_FENCED' }),
    )
    const lease = { name: 'sku/42', token: token(1n) } as unknown as Lease
    expect(fenced(lease)).toBe(lease)
  })
})

describe('locks reject invalid arguments', () => {
  it.each([
    [{ dialect: 'oracle' }, 'OPTION_INVALID'],
    [{ dialect: 'postgres', table: 'a; drop table b' }, 'OPTION_INVALID'],
    [{ dialect: 'postgres', tabel: 'a' }, 'OPTION_UNKNOWN'],
  ])('a fence with %j', (options, code) => {
    expect(() => new SqlFence(options as never)).toThrow(expect.objectContaining({ code }))
  })

  it.each([
    ['static:a=b:1', 'ENGINE_WRONG_ROLE'],
    ['embedded:', 'ENGINE_WRONG_ROLE'],
    ['consul://c1', 'ENGINE_WRONG_ROLE'],
  ])('%s with %s', (url, code) => {
    expect(() => connect(url)).toThrow(expect.objectContaining({ code }))
  })

  it('invalid names and options', async () => {
    const locks = connect('fenbu://127.0.0.1:1')
    for (const name of ['', 'x'.repeat(201), 'a\0b', '\ud800', 7 as never])
      await expect(locks.lock(name)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    await expect(locks.lock('a', { ttlMs: 0 })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    await expect(locks.lock('a', { timeout: 1 } as never)).rejects.toMatchObject({ code: 'OPTION_UNKNOWN' })
    await expect(locks.lockAll(['a', 'a'])).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    await expect(locks.permit('a', 0)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    await expect(locks.workerNumber('a', { count: 0 })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    await locks.close()
  })
})

it('SqlFence.createTable is a plain statement on PostgreSQL, and ensureTable a block around it', () => {
  const { createTable, ensureTable } = new SqlFence({ dialect: 'postgres' })
  expect(createTable).toMatch(/^create table if not exists fenbu_fence /)
  expect(ensureTable).toMatch(/^do /)
  expect(ensureTable).toContain(createTable)
})
