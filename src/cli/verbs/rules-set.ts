import { Command } from 'commander'
import { wholeNumber } from '../numbers.ts'
import { print } from '../output.ts'
import { type RulesFlags, readRules, rulesInForce, withRules, withRulesFlags } from '../with-rules.ts'

interface SetFlags extends RulesFlags {
  readonly force?: true
  readonly expect?: number
}

export function rulesSetCommand(): Command {
  const verb = new Command('set')
    .description('Put the rules of a file in force everywhere, within a second.')
    .argument('<file>', 'a document of rules, JSON; - for stdin')
    .option('--force', 'take rules that reject every call that they apply to')
    .option('--expect <version>', 'only if this version is in force', wholeNumber(0, Number.MAX_SAFE_INTEGER))
  return withRulesFlags(verb).action(set)
}

async function set(file: string, flags: SetFlags): Promise<void> {
  const document = await readRules(file, flags.force === true)
  const { diffRules } = await import('../../governance/index.ts')
  await withRules(flags, async (store) => {
    // What is there may be damaged, and is to be replaced all the same.
    const before = await rulesInForce(store).catch(() => undefined)
    const version = await store.set(
      document,
      flags.expect === undefined ? {} : { expectedVersion: flags.expect },
    )
    print(`version ${version} is in force`)
    if (before === undefined) return
    const sentences = diffRules(before, document)
    if (sentences.length === 0) print('  it says the same as the version before')
    for (const sentence of sentences) print(`  ${sentence}`)
  })
}
