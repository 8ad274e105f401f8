import { describe, expect, test } from 'vitest'
import { checkLinearizability, register } from '../../../sim/simulator/index.ts'
import { drawnHistory } from './history-diagram.ts'

describe('a register can give', () => {
  test.each([
    ['nothing at all', ''],
    ['null before any write', '[read = null]'],
    ['what was written last', '[write 1] [write 2] [read = 2]'],
    [
      'either value to a read that is concurrent with a write',
      `
[write 1] [write 2           ]
            [read = 1] [read = 2]`,
    ],
    [
      'the new value before its write ends',
      `
[write 1                 ]
   [read = 1] [read = 1]`,
    ],
    [
      'the value of either of two writes at once',
      `
[write 1  ]
 [write 2 ]
             [read = 1]`,
    ],
    [
      'the value of an indeterminate write',
      `
[write 1
             [read = null] [read = 1]`,
    ],
    [
      'no effect of an indeterminate write',
      `
[write 1
             [read = null] [read = null]`,
    ],
    [
      'what was written long after its writer gave up',
      `
[write 1
         [write 2] [read = 2] [write 3] [read = 1]`,
    ],
    [
      'the same value from two indeterminate writes, each needed at a different point',
      `
[write 1]                    [read = 2] [write 3] [read = 2]
          [write 2
                  [cas 1 2`,
    ],
    ['the old value after a write that failed', '[write 1] [write 2]! [read = 1]'],
    ['a swap of what is there', '[write 1] [cas 1 2 = true] [read = 2]'],
    ['no swap of what is not there', '[write 1] [cas 3 2 = false] [read = 1]'],
    [
      'one swap of two',
      `
[write 1] [cas 1 2 = true   ] [read = 2]
          [cas 1 3 = false  ]`,
    ],
    [
      'a failed swap before the write that would have let it pass',
      `
[cas 1 2 = false]
    [write 1        ] [read = 1]`,
    ],
    [
      'an indeterminate swap',
      `
[write 1] [cas 1 2
                     [read = 1] [read = 2]`,
    ],
    [
      'three writes in an order that only the reads reveal',
      `
[write 1                                 ]
[write 2                                 ]
[write 3                                 ]
  [read = 3] [read = 1] [read = 2]`,
    ],
  ])('%s', (_, drawing) => {
    expect(checkLinearizability(drawnHistory(drawing), register)).toEqual({ verdict: 'legal' })
  })
})

describe('a register cannot give', () => {
  test.each([
    ['a value that was never written', '[write 1] [read = 2]'],
    ['an old value', '[write 1] [write 2] [read = 1]'],
    ['null after a write', '[write 1] [read = null]'],
    ['a value before it is written', '[read = 1] [write 1]'],
    [
      'the old value to a read that starts after another has seen the new one',
      `
[write 1] [write 2                            ]
               [read = 2] [read = 1]`,
    ],
    [
      'the same to two processes in the wrong order',
      `
[write 1] [write 2                          ]
             [read = 2]
                          [read = 1]`,
    ],
    [
      'two values in two orders',
      `
[write 1          ]
[write 2          ]
                     [read = 1] [read = 2]`,
    ],
    [
      'each reader an order of its own',
      `
[write 1                      ]
[write 2                      ]
   [read = 1] [read = 2]
   [read = 2] [read = 1]`,
    ],
    ['what failed to be written', '[write 1]! [read = 1]'],
    [
      'a value again that was replaced, if its writer wrote once',
      `
[write 1
          [read = 1] [write 2] [read = 1]`,
    ],
    ['a swap of what is not there', '[write 1] [cas 2 3 = true]'],
    ['a refusal to swap what is there', '[write 1] [cas 1 2 = false]'],
    [
      'two swaps of the same value',
      `
[write 1] [cas 1 2 = true]
          [cas 1 3 = true]`,
    ],
    ['the old value after a swap', '[write 1] [cas 1 2 = true] [read = 1]'],
    [
      'an indeterminate swap, undone',
      `
[write 1] [cas 1 2
                     [read = 2] [read = 1]`,
    ],
  ])('%s', (_, drawing) => {
    expect(checkLinearizability(drawnHistory(drawing), register)).toMatchObject({ verdict: 'illegal' })
  })
})
