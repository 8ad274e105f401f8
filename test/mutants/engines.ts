import type { Mutant } from './mutant.ts'

export const ENGINE_MUTANTS: readonly Mutant[] = [
  {
    id: "engines check a MySQL server's certificate against localhost",
    file: 'src/platform/engines/mysql/socket-options.ts',
    find: 'isIP(address) === 0',
    replace: 'isIP(address) >= 0',
    why: 'A server at any IP address would be accepted with a certificate for localhost.',
    tests: ['test/tools/cli/database-tls.deep.test.ts'],
    title: 'reports a host that the certificate does not name',
  },
  {
    id: 'engines leave a timed-out statement on the server',
    file: 'src/platform/engines/postgres/cancellable-client.ts',
    find: 'sent < REQUESTS_MAX &&',
    replace: 'sent < 0 &&',
    why: 'A write that had failed would commit later, and its backend would keep a connection slot until then.',
    tests: ['test/platform/engines/timeouts.interop.test.ts'],
    title: 'cancels the write of a session',
    hangs: true,
  },
  {
    id: 'engines cancel a wait for a synchronous standby',
    file: 'src/platform/engines/postgres/standby-check.ts',
    find: "names === ''",
    replace: 'names !== undefined',
    why: 'A commit that is not replicated would be acknowledged, and a failover would issue its id again.',
    tests: ['test/platform/engines/timeouts.deep.test.ts'],
    title: 'neither acknowledges nor shows a commit at its timeout, or at close',
    hangs: true,
  },
  {
    id: 'engines keep the other connections to a demoted primary',
    file: 'src/platform/engines/pool-health.ts',
    find: 'this.#generation++',
    replace: 'this.#generations.set(connection, -1)',
    why: 'Each pooled connection would fail one write, and serve revoked sessions until then.',
    tests: ['test/platform/engines/read-only.interop.test.ts'],
    title: 'leave a demoted primary',
  },
]
