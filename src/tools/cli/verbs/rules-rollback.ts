import { Command } from 'commander'
import { type RulesFlags, withRules, withRulesFlags } from '../clients/with-rules.ts'
import { wholeNumber } from '../input/numbers.ts'
import { print } from '../output/output.ts'

export function rulesRollbackCommand(): Command {
  const verb = new Command('rollback')
    .description('Activate an earlier version of the rules again, under a new version number.')
    .argument(
      '<version>',
      'version number, as shown by fenbu rules get --list',
      wholeNumber(1, Number.MAX_SAFE_INTEGER),
    )
  return withRulesFlags(verb).action(rollback)
}

async function rollback(version: number, flags: RulesFlags): Promise<void> {
  await withRules(flags, async (store) => {
    const now = await store.rollback(version)
    print(`version ${now} is active, with the rules of version ${version}`)
  })
}
