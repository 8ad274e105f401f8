import { expect, it, vi } from 'vitest'
import { memoryDatabase, open } from './setup.ts'

async function openEcho() {
  const db = memoryDatabase()
  const echo = (await open(db, { concurrency: 0 })).define('echo', (_, input) => input)
  const count = () => db.prepare('select count(*) as runs from fenbu_workflow').all()[0].runs
  return { db, echo, count }
}

it('takes any iterable, and stores many runs with each statement', async () => {
  const { db, echo, count } = await openEcho()
  const prepare = vi.spyOn(db, 'prepare')
  await echo.startAll([])
  await echo.startAll(new Map(Array.from({ length: 1_000 }, (_, id) => [id, 'HHKB键盘'])))

  expect(prepare.mock.calls.filter(([text]) => text.startsWith('insert'))).toHaveLength(8)
  expect(count()).toBe(1_000)
})

it.each([
  [
    'an invalid id',
    [
      [1, 1],
      ['', 2],
    ],
    'OPTION_INVALID',
  ],
  [
    'an input that cannot be stored',
    [
      [1, 1],
      [2, () => {}],
    ],
    'WORKFLOW_VALUE_INVALID',
  ],
  [
    'an input that is too large',
    [
      [1, 1],
      [2, 'x'.repeat(300_000)],
    ],
    'WORKFLOW_TOO_LARGE',
  ],
  [
    'one id with two inputs',
    [
      [1, 1],
      ['1', 2],
    ],
    'WORKFLOW_ID_REUSED',
  ],
  ['an item that is no pair', [[1, 1], { id: 2, input: 2 }], 'OPTION_INVALID'],
  ['a list of ids', ['ab', 'cd'], 'OPTION_INVALID'],
  ['an object', { 1: 1 }, 'OPTION_INVALID'],
  ['null', null, 'OPTION_INVALID'],
])('stores nothing if it is given %s', async (_, runs, code) => {
  const { echo, count } = await openEcho()
  await expect(echo.startAll(runs)).rejects.toMatchObject({ code, outcome: 'not-executed' })
  expect(count()).toBe(0)
})

it('ignores equal repeats, and names an id that exists with another input', async () => {
  const { echo, count } = await openEcho()
  await echo.startAll([
    [1, 'a'],
    [2, 'b'],
    [1, 'a'],
  ])
  await expect(
    echo.startAll([
      [1, 'a'],
      [2, 'other'],
      [3, 'c'],
    ]),
  ).rejects.toMatchObject({
    code: 'WORKFLOW_ID_REUSED',
    message: expect.stringMatching(/1 of 3 ids .* the run "2"/),
  })
  expect([count(), (await echo.status(2)).input]).toEqual([3, 'b'])
})
