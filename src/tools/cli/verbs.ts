import type { Command } from 'commander'

/** A subcommand, loaded on demand. */
interface Verb {
  readonly name: string
  load(): Promise<Command>
}

/** The subcommands by task, in the order of `--help`. */
const GROUPS: Readonly<Record<string, readonly Verb[]>> = {
  'Get started:': [
    { name: 'server', load: async () => (await import('./verbs/server.ts')).serverCommand() },
    { name: 'console', load: async () => (await import('./verbs/console.ts')).consoleCommand() },
    { name: 'demo', load: async () => (await import('./verbs/demo.ts')).demoCommand() },
    { name: 'lab', load: async () => (await import('./verbs/lab.ts')).labCommand() },
    { name: 'doctor', load: async () => (await import('./verbs/doctor.ts')).doctorCommand() },
  ],
  'Work with services:': [
    { name: 'services', load: async () => (await import('./verbs/services.ts')).servicesCommand() },
    { name: 'describe', load: async () => (await import('./verbs/describe.ts')).describeCommand() },
    { name: 'call', load: async () => (await import('./verbs/call.ts')).callCommand() },
    { name: 'rules', load: async () => (await import('./verbs/rules.ts')).rulesCommand() },
  ],
  'Work with messages and data:': [
    { name: 'mq', load: async () => (await import('./verbs/mq.ts')).mqCommand() },
    { name: 'zk', load: async () => (await import('./verbs/zk.ts')).zkCommand() },
    { name: 'locks', load: async () => (await import('./verbs/locks.ts')).locksCommand() },
    { name: 'id', load: async () => (await import('./verbs/id.ts')).idCommand() },
  ],
  'Maintain transactions and databases:': [
    { name: 'tx', load: async () => (await import('./verbs/tx.ts')).txCommand() },
    { name: 'outbox', load: async () => (await import('./verbs/outbox.ts')).outboxCommand() },
    { name: 'workflow', load: async () => (await import('./verbs/workflow.ts')).workflowCommand() },
    { name: 'schema', load: async () => (await import('./verbs/schema.ts')).schemaCommand() },
    { name: 'dal', load: async () => (await import('./verbs/dal.ts')).dalCommand() },
  ],
  'Operate servers:': [
    { name: 'user', load: async () => (await import('./verbs/user.ts')).userCommand() },
    { name: 'cluster', load: async () => (await import('./verbs/cluster.ts')).clusterCommand() },
    { name: 'backup', load: async () => (await import('./verbs/backup.ts')).backupCommand() },
    { name: 'restore', load: async () => (await import('./verbs/restore.ts')).restoreCommand() },
  ],
}

export const VERBS: readonly Verb[] = Object.entries(GROUPS).flatMap(([heading, verbs]) =>
  verbs.map(({ name, load }) => ({ name, load: async () => (await load()).helpGroup(heading) })),
)
