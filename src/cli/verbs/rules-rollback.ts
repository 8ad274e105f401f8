import { Command } from 'commander'
import { wholeNumber } from '../numbers.ts'
import { print } from '../output.ts'
import { type RulesFlags, withRules, withRulesFlags } from '../with-rules.ts'

export function rulesRollbackCommand(): Command {
  const verb = new Command('rollback')
    .description('Put an earlier version of the rules in force again, under a new number.')
    .argument('<version>', 'see: fenbu rules get --list', wholeNumber(1, Number.MAX_SAFE_INTEGER))
  return withRulesFlags(verb).action(rollback)
}

async function rollback(version: number, flags: RulesFlags): Promise<void> {
  await withRules(flags, async (store) => {
    const now = await store.rollback(version)
    print(`version ${now} is in force: the rules of version ${version}`)
  })
}
