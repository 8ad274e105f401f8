// The notifications of PostgreSQL. A payload lists topics: each stands for a queue with due runs, or for a workflow that has some.
import { createHash } from 'node:crypto'
import type { WorkflowDatabase } from './database.ts'

export const CHANNEL = 'fenbu_workflow'
/** Most topics of one notification, whose payload PostgreSQL limits to 8,000 bytes. */
export const TOPICS_MAX = 500

/** Two texts with the same topic only cause a needless claim. */
export function topicOf(queueOrWorkflow: string): string {
  return createHash('sha256').update(queueOrWorkflow).digest('base64url').slice(0, 8)
}

export function topicsOf(payload: string): readonly string[] {
  return payload.split(' ')
}

/** NOTIFY takes no parameters, and a topic has no character that needs an escape. */
export async function notify(
  database: WorkflowDatabase,
  queuesOrWorkflows: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  await database.query(`notify ${CHANNEL}, '${queuesOrWorkflows.map(topicOf).join(' ')}'`, [], signal)
}
