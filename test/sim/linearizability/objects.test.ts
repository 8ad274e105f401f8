import { describe, expect, test } from 'vitest'
import { checkLinearizability, fencedLock, fifoQueue, mapEntry } from '../../../sim/simulator/index.ts'
import { drawnHistory } from './history-diagram.ts'

describe('a key of a map', () => {
  test.each([
    ['gives what was put, with its version', '[put "a" = 1] [get = "a" 1]'],
    [
      'gives nothing before and after',
      '[get = null] [put "a" = 1] [delete = true] [get = null] [delete = false]',
    ],
    ['may leave out versions', '[put "a" = 3] [put "b" = 8] [get = "b" 8]'],
    ['swaps the version that is there', '[put "a" = 1] [cas 1 "b" = 2] [get = "b" 2]'],
    ['swaps nothing for version 0', '[cas 0 "a" = 1] [cas 0 "b" = null]'],
    [
      'has an unknown version after an indeterminate write',
      `
[put "a"
         [get = null] [get = "a" 5] [cas 5 "b" = 6]`,
    ],
  ])('%s', (_, drawing) => {
    expect(checkLinearizability(drawnHistory(drawing), mapEntry)).toEqual({ verdict: 'legal' })
  })

  test.each([
    ['does not give a version twice', '[put "a" = 1] [put "b" = 1]'],
    ['does not begin again after a delete', '[put "a" = 4] [delete = true] [put "b" = 1]'],
    ['does not swap another version', '[put "a" = 1] [put "b" = 2] [cas 1 "c" = 3]'],
    ['does not refuse the version that is there', '[put "a" = 1] [cas 1 "b" = null]'],
    ['does not delete what is not there', '[delete = true]'],
    ['does not give two versions of one value', '[put "a" = 1] [get = "a" 2]'],
  ])('%s', (_, drawing) => {
    expect(checkLinearizability(drawnHistory(drawing), mapEntry)).toMatchObject({ verdict: 'illegal' })
  })
})

describe('a lock', () => {
  test.each([
    ['goes from hand to hand', '[acquire = 1] [release 1 = true] [acquire = 2]'],
    ['is refused while it is held', '[acquire = 1] [acquire = null] [release 1 = true]'],
    [
      'is given to one of two',
      `
[acquire = 1    ]
[acquire = null ]`,
    ],
    [
      'runs out from some moment on',
      `
[acquire = 1]             [acquire = null] [acquire = 2] [release 1 = false]
              [expire 1`,
    ],
    [
      'expires also if its token is unknown',
      `
[acquire
          [acquire = null]         [acquire = 7]
                           [expire`,
    ],
  ])('%s', (_, drawing) => {
    expect(checkLinearizability(drawnHistory(drawing), fencedLock)).toEqual({ verdict: 'legal' })
  })

  test.each([
    ['is not given to two', '[acquire = 1] [acquire = 2]'],
    ['does not give a lower token', '[acquire = 2] [release 2 = true] [acquire = 1]'],
    ['is not refused while it is free', '[acquire = 1] [release 1 = true] [acquire = null]'],
    ['does not run out early', '[acquire = 1] [acquire = 2] [expire 1'],
    [
      'is not released with an old token',
      '[acquire = 1] [release 1 = true] [acquire = 2] [release 1 = true]',
    ],
  ])('%s', (_, drawing) => {
    expect(checkLinearizability(drawnHistory(drawing), fencedLock)).toMatchObject({ verdict: 'illegal' })
  })
})

describe('a queue', () => {
  test.each([
    ['gives what came first', '[enqueue 1] [enqueue 2] [dequeue = 1] [dequeue = 2] [dequeue = null]'],
    [
      'takes two at once in either order',
      `
[enqueue 1] [dequeue = 2] [dequeue = 1]
[enqueue 2]`,
    ],
    [
      'may have lost a value to an indeterminate dequeue',
      `
[enqueue 1] [enqueue 2]          [dequeue = 2]
                        [dequeue`,
    ],
  ])('%s', (_, drawing) => {
    expect(checkLinearizability(drawnHistory(drawing), fifoQueue)).toEqual({ verdict: 'legal' })
  })

  test.each([
    ['gives nothing twice', '[enqueue 1] [dequeue = 1] [dequeue = 1]'],
    ['loses nothing', '[enqueue 1] [dequeue = null]'],
    ['gives nothing out of turn', '[enqueue 1] [enqueue 2] [dequeue = 2]'],
  ])('%s', (_, drawing) => {
    expect(checkLinearizability(drawnHistory(drawing), fifoQueue)).toMatchObject({ verdict: 'illegal' })
  })
})
