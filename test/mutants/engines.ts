import type { Mutant } from './mutant.ts'

export const ENGINE_MUTANTS: readonly Mutant[] = [
  {
    id: 'engines leave a timed-out statement on the server',
    file: 'src/engines/postgres/cancellable-client.ts',
    find: 'sent < REQUESTS_MAX &&',
    replace: 'sent < 0 &&',
    why: 'A write that had failed would commit later, and its backend would keep a connection slot until then.',
    tests: ['test/engines/timeouts.interop.test.ts'],
    title: 'cancels the write of a session',
  },
]
