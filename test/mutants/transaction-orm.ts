import type { Mutant } from './mutant.ts'

const tests = ['test/sql/clients/prisma.crash.interop.test.ts']

export const TRANSACTION_ORM_MUTANTS: readonly Mutant[] = [
  {
    id: 'rollback does not wait for an operation of Prisma',
    file: 'src/transaction/resource/orm/held-session.ts',
    find: 'queue.run(proceed)',
    replace: 'proceed()',
    why: 'The rest of a nested write would commit after the rollback.',
    tests: ['test/sql/clients/held-session.test.ts'],
  },
  {
    id: 'handler goes on after the server has rolled back',
    file: 'src/sql/guards/handler-guard.ts',
    find: 'if (this.rollbackOnly) throw',
    replace: 'if (false) throw',
    why: 'Its statements after a caught deadlock would commit by themselves.',
    tests,
    title: 'go on after the server has rolled back',
  },
  {
    id: 'event is stored without a check of its transaction',
    file: 'src/sql/local/local-database.ts',
    find: 'isOwn || !INSERT.test(text)',
    replace: 'true',
    why: 'After a caught deadlock, an event would be published without its data.',
    tests,
    title: 'go on after the server has rolled back',
  },
]
