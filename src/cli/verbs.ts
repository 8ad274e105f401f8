import type { Command } from 'commander'

/** A subcommand, loaded on demand. */
interface Verb {
  readonly name: string
  load(): Promise<Command>
}

/** All subcommands, in the order of `--help`. */
export const VERBS: readonly Verb[] = [
  { name: 'demo', load: async () => (await import('./verbs/demo.ts')).demoCommand() },
  { name: 'lab', load: async () => (await import('./verbs/lab.ts')).labCommand() },
  { name: 'server', load: async () => (await import('./verbs/server.ts')).serverCommand() },
  { name: 'cluster', load: async () => (await import('./verbs/cluster.ts')).clusterCommand() },
  { name: 'backup', load: async () => (await import('./verbs/backup.ts')).backupCommand() },
  { name: 'restore', load: async () => (await import('./verbs/restore.ts')).restoreCommand() },
  { name: 'call', load: async () => (await import('./verbs/call.ts')).callCommand() },
  { name: 'describe', load: async () => (await import('./verbs/describe.ts')).describeCommand() },
  { name: 'services', load: async () => (await import('./verbs/services.ts')).servicesCommand() },
  { name: 'mq', load: async () => (await import('./verbs/mq.ts')).mqCommand() },
  { name: 'id', load: async () => (await import('./verbs/id.ts')).idCommand() },
  { name: 'tx', load: async () => (await import('./verbs/tx.ts')).txCommand() },
  { name: 'outbox', load: async () => (await import('./verbs/outbox.ts')).outboxCommand() },
  { name: 'dal', load: async () => (await import('./verbs/dal.ts')).dalCommand() },
  { name: 'schema', load: async () => (await import('./verbs/schema.ts')).schemaCommand() },
  { name: 'doctor', load: async () => (await import('./verbs/doctor.ts')).doctorCommand() },
  { name: 'rules', load: async () => (await import('./verbs/rules.ts')).rulesCommand() },
  { name: 'zk', load: async () => (await import('./verbs/zk.ts')).zkCommand() },
]
