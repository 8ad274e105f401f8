// The rows of `fenbu_step` that name the tables which `fenbu dal extend` has created and not yet recorded.
import { actualName } from '../../../core/index.ts'
import type { Session } from '../../../engines/session.ts'
import type { Placement } from '../../layout/layout-record.ts'
import { tableExists } from '../../layout/own-tables.ts'
import { filledShards } from './corrections.ts'
import { failed, runAll, textRows } from './engine.ts'
import type { MoveSources } from './sources.ts'
import { isSameShard, type StepNames, shardsOfEntry } from './steps.ts'
import { onTables } from './undo.ts'

/** The names do not depend on the layout, so a command with any configuration finds the tables of an interrupted run. */
export const EXTENSION_STEPS: StepNames = {
  nameOf: (table, stage, { suffix }) => `extend/${table}/${stage}/${suffix}`,
}

/** Drops those tables, unless the first source has `recorded` them. They may be incomplete, and they miss schema changes. */
export async function discardExtension(sources: MoveSources, recorded: Placement): Promise<void> {
  for (const source of recorded.sources.keys()) {
    const steps = await sources.use(source, readCreateSteps)
    if (steps.length === 0) continue

    const unrecorded: string[] = []
    for (const step of steps) {
      const [, table = '', , suffix = ''] = step.split('/')
      const shard = { source, suffix }
      const inUse = Object.hasOwn(recorded.tables, table) ? shardsOfEntry(recorded, table) : []
      if (inUse.some((each) => isSameShard(each, shard))) continue

      if ((await filledShards(sources, table, [shard])).length > 0)
        throw failed(
          `${sources.labelOf(table, shard)} is left from an interrupted fenbu dal extend, but has rows; drop or rename it`,
        )
      unrecorded.push(actualName(table, shard))
    }

    await sources.write(source, async (session) => {
      await onTables(sources, session, 'drop table if exists', unrecorded)
      await runAll(session, [`delete from fenbu_step where step like 'extend/%'`])
    })
  }
}

async function readCreateSteps(session: Session): Promise<string[]> {
  if (!(await tableExists(session, 'fenbu_step'))) return []
  return (await textRows(session, `select step from fenbu_step where step like 'extend/%/create/%'`)).flat()
}
