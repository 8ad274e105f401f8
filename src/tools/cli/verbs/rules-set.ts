import { Command } from 'commander'
import { activeRules, type RulesFlags, readRules, withRules, withRulesFlags } from '../clients/with-rules.ts'
import { wholeNumber } from '../input/numbers.ts'
import { print } from '../output/output.ts'

interface SetFlags extends RulesFlags {
  readonly force?: true
  readonly expect?: number
}

export function rulesSetCommand(): Command {
  const verb = new Command('set')
    .description('Activate the rules in a file. Running processes apply them within a second.')
    .argument('<file>', 'JSON rule document (- for stdin)')
    .option('--force', 'accept rules that reject every matching call')
    .option(
      '--expect <version>',
      'fail unless this version is the active one',
      wholeNumber(0, Number.MAX_SAFE_INTEGER),
    )
  return withRulesFlags(verb).action(set)
}

async function set(file: string, flags: SetFlags): Promise<void> {
  const document = await readRules(file, flags.force === true)
  const { diffRules } = await import('../../../governance/internal.ts')
  await withRules(flags, async (store) => {
    // The stored rules may be corrupt, and it must still be possible to replace them.
    const before = await activeRules(store).catch(() => undefined)
    const version = await store.set(
      document,
      flags.expect === undefined ? {} : { expectedVersion: flags.expect },
    )
    print(`version ${version} is active`)
    if (before === undefined) return
    const sentences = diffRules(before, document)
    if (sentences.length === 0) print('  no differences from the previous version')
    for (const sentence of sentences) print(`  ${sentence}`)
  })
}
