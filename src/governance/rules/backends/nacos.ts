import { describeError } from '../../../platform/base/index.ts'
import type { EngineCallOptions } from '../../../platform/engines/index.ts'
import {
  type ConfigId,
  type NacosEngine,
  readConfig,
  replaceConfig,
  watchConfig,
} from '../../../platform/engines/nacos/index.ts'
import { warn } from '../../../platform/telemetry/index.ts'
import type { RulePaths } from '../rule-paths.ts'
import { RULE_HISTORY_MAX, versionIn } from '../rule-store.ts'
import type { RuleBackend } from './rule-backend.ts'

/**
 * Rules in Nacos's configuration service, in the group of the URL. `<root>.rules` holds the record in force. Nacos can neither
 * list entries nor write two at once, so the history is a ring: once a record is in force, it is copied to
 * `<root>.rules.history.<version modulo 20>`. After a crash between the two writes, the history lacks that version.
 */
export function nacosBackend(engine: NacosEngine, { root }: RulePaths, call: EngineCallOptions): RuleBackend {
  const { shown, group } = engine.url
  const current = { dataId: `${root}.rules`, group }
  const slotOf = (version: number): ConfigId => ({
    dataId: `${current.dataId}.history.${version % RULE_HISTORY_MAX}`,
    group,
  })

  const read = async (id: ConfigId, signal?: AbortSignal): Promise<string | undefined> => {
    const options = { ...call, ...(signal && { signal }) }
    return await readConfig(await engine.session(options), id, options)
  }
  const replace = async (id: ConfigId, before: string | undefined, content: string): Promise<boolean> =>
    await replaceConfig(await engine.session(call), id, { before, content, type: 'json' }, call)
  const recordsIn = async (ids: readonly ConfigId[]): Promise<Uint8Array[]> => {
    const contents = await Promise.all(ids.map((id) => read(id)))
    return contents.flatMap((content) => (content === undefined ? [] : [Buffer.from(content)]))
  }

  return {
    location: `${shown} at ${current.dataId}`,
    async current(signal) {
      const content = await read(current, signal)
      return content === undefined ? undefined : { data: Buffer.from(content), revision: content }
    },
    async versions() {
      const slots = Array.from({ length: RULE_HISTORY_MAX }, (_, slot) => slotOf(slot))
      const versions = new Set((await recordsIn([current, ...slots])).map(versionIn))
      versions.delete(0)
      return [...versions].sort((one, other) => one - other).slice(-RULE_HISTORY_MAX)
    },
    read: async (version) =>
      (await recordsIn([slotOf(version), current])).find((data) => versionIn(data) === version),
    async replace({ before, version, data }) {
      // Operators read and edit the entry in the console.
      const content = JSON.stringify(JSON.parse(Buffer.from(data).toString()), undefined, 2)
      if (!(await replace(current, before?.revision, content))) return false

      const slot = slotOf(version)
      try {
        await replace(slot, await read(slot), content)
      } catch (error) {
        const problem = `version ${version} of the rules is in force, but may be missing from the history`
        warn(`${problem}: ${describeError(error)}`, { type: 'FenbuRules' })
      }
      return true
    },
    async watch(listener, signal) {
      // A new session has no subscription, and may have missed a change.
      engine.onState(listener)
      await watchConfig(await engine.session({ ...call, signal }), current, listener, signal)
    },
    close: () => engine.close(),
  }
}
