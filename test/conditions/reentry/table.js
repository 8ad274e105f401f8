// A callback can call, pause and close its own handle, and every caller of `close` waits for the same closing.
//
// `cells` of a row has a function for each of its conditions. Two files build them: `owners.js` for the methods that
// a callback calls on its owners, and `borrowed.js` from the rows of the tables `callbacks` and `closing`.
import * as callbacks from '../callbacks/table.js'
import * as closing from '../closing/table.js'

export const hasOwnTests = true

const isControl = ({ isInput, isFunction, name }) =>
  !isInput && isFunction && ['pause', 'resume', 'resize', 'flush'].includes(name)

export const isPlace = (member) => callbacks.isPlace(member) || closing.isPlace(member) || isControl(member)

/** The other tables have a reason for these in one direction, and a row in the other. */
const WITH_ROW = [
  'governance RuleSource.close',
  'lock Locks.close',
  'registry Registry.close',
  'registry ServiceWatch.close',
]
const withoutRow = (ids) => ids.filter((id) => !WITH_ROW.includes(id))

export const reasons = {
  'it has a reason in the table `callbacks`': withoutRow(Object.values(callbacks.reasons).flat()),
  'it only calls `close`': [
    ...closing.reasons['it only calls `close`'],
    ...[
      'server EmbeddedServer',
      'server FenbuServer',
      'server WriteAheadLog',
      'testing FaultProxy',
      'testing TestServer',
      'transaction SqliteFile',
    ].map((type) => `${type}.[Symbol.asyncDispose]`),
  ],
  'it is synchronous': [
    ...withoutRow(closing.reasons['it is synchronous']),
    'platform Connection.*',
    'sql SqliteConnection.close',
    'transaction SqliteWriter.close',
  ],
  'its handle calls no function of the application': [
    'testing FaultProxy.pause',
    'testing FaultProxy.resume',
    'testing Faults.*',
  ],
  'only fenbu closes it': ['transaction Wal.close'],
  "it only calls `close` of a file of the application's own `Files`": [],
}

export const conditionsOf = (row) => Object.keys(row.cells)

export const check = (row, condition) => row.cells[condition]()
