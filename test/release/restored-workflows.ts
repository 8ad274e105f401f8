import { onTestFinished } from 'vitest'
import { open } from '../workflow/setup.ts'
import { openSql } from './engine-dump.js'
import { engineWith } from './restored-engine.ts'
import { FAR_FUTURE_MS } from './stored-state.js'

/** Workflows on the restored table, at the time at which it was written. */
export async function workflowsWith(engine, dump, options = {}) {
  const { client, close } = openSql(await engineWith(engine, dump))
  onTestFinished(close)
  const workflows = await open(client, options)
  await workflows.advance(FAR_FUTURE_MS - Date.now())
  return workflows
}
