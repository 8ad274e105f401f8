import type { Mutant } from './mutant.ts'

const CORE = 'src/transaction/core'
const tests = ['test/transaction/cores.sim.test.ts']
const FILES = { tests, title: 'files commit' }
const EVENTS = { tests, title: 'events of commits' }
const TCC = { tests, title: 'steps that reserve' }

/** Each is caught by seeds that know nothing of it. */
export const TRANSACTION_CORE_MUTANTS: readonly Mutant[] = [
  {
    id: 'simulated file promises before its sync',
    file: `${CORE}/file-part.ts`,
    find: 'this.#host.sync(promised)',
    replace: 'promised.resolve()',
    why: 'After a loss of power one file has committed, and the other knows nothing.',
    ...FILES,
  },
  {
    id: 'simulated file commits alone before its sync',
    file: `${CORE}/file-part.ts`,
    find: 'this.#host.sync(committed)',
    replace: 'committed.resolve()',
    why: 'A message would be acknowledged whose work a loss of power takes back.',
    ...EVENTS,
  },
  {
    id: 'simulated file is written under a promise',
    file: `${CORE}/file-part.ts`,
    find: 'writer.lock() ?? writer.held()',
    replace: 'writer.lock()',
    why: 'The redo would put old rows over newer ones.',
    ...FILES,
  },
  {
    id: 'simulated file is rolled back by who has left it',
    file: `${CORE}/file-part.ts`,
    find: 'if (this.#hasTurn) this.#host.writer.rollBack()',
    replace: 'this.#host.writer.rollBack()',
    why: 'The next transaction would lose its work.',
    ...FILES,
  },
  {
    id: 'simulated file acknowledges before its sync',
    file: `${CORE}/file-participant.ts`,
    find: "if (decision === 'commit') this.host.sync(waiter)\n    else ",
    replace: '',
    why: 'A promise that a loss of power brings back would be rolled back, and the others have committed.',
    ...FILES,
  },
  {
    id: 'simulated file does again what is rolled back',
    file: `${CORE}/file-participant.ts`,
    find: "redo !== undefined && decision === 'commit'",
    replace: 'redo !== undefined',
    why: 'An order would stay whose customer was told that it failed.',
    ...FILES,
  },
  {
    id: 'simulated file shares a sync that is under way',
    file: `${CORE}/group-sync.ts`,
    find: 'resolve: () => this.#ended(group)',
    replace: 'resolve: () => this.#ended([...group, ...this.#next.splice(0)])',
    why: 'What was committed after it began would be called durable.',
    ...FILES,
  },
  {
    id: 'simulated file trusts a sync after one that failed',
    file: `${CORE}/group-sync.ts`,
    find: '    this.#isRunning = false',
    replace: '    this.#isRunning = false\nthis.#failure = undefined',
    why: 'Commits would be called durable behind a hole in the file.',
    ...FILES,
  },
  {
    id: 'simulated file gives two their turn',
    file: `${CORE}/turns.ts`,
    find: 'if (this.#isTaken) break',
    replace: '',
    why: 'Two transactions would share one connection.',
    ...FILES,
  },
  {
    id: 'simulated event leaves before its commit is on disk',
    file: `${CORE}/file-participant.ts`,
    find: 'this.host.sync(before(waiter, () => waiter.resolve(result)))',
    replace: 'waiter.resolve(result)',
    why: 'An order that a loss of power takes back would be shipped.',
    ...EVENTS,
  },
  {
    id: 'simulated event is forgotten that the broker has not confirmed',
    file: `${CORE}/relay.ts`,
    find: 'host.forget(sent, forgotten)',
    replace: 'host.forget(events, forgotten)',
    why: 'An order would never be shipped.',
    ...EVENTS,
  },
  {
    id: 'simulated events wait for ever after a failure',
    file: `${CORE}/relay.ts`,
    find: 'reject: ended }',
    replace: 'reject() {} }',
    why: 'One busy moment of the database would stop all events.',
    ...EVENTS,
  },
  {
    id: 'simulated message is handled twice',
    file: `${CORE}/inbox.ts`,
    find: "return 'skip'",
    replace: "return 'do'",
    why: 'An order would be shipped twice.',
    ...EVENTS,
  },
  {
    id: 'simulated message under a used id is taken for a copy',
    file: `${CORE}/inbox.ts`,
    find: "'do' : 'reused'",
    replace: "'do' : 'skip'",
    why: 'It would be dropped, and nobody told.',
    ...EVENTS,
  },
  {
    id: 'simulated step is confirmed twice',
    file: `${CORE}/barrier.ts`,
    find: 'return added.includes(operation) ?',
    replace: "return operation === 'confirm' || added.includes(operation) ?",
    why: 'What was reserved once would be taken twice.',
    ...TCC,
  },
]
