import { Command } from 'commander'
import type { RuleDocument, RuleStore } from '../../governance/index.ts'
import { print, printMessage } from '../output.ts'
import { type RulesFlags, readRules, rulesInForce, withRules, withRulesFlags } from '../with-rules.ts'

interface DiffFlags extends RulesFlags {
  readonly force?: true
}

export function rulesDiffCommand(): Command {
  const verb = new Command('diff')
    .description('Say in words what would change: from the rules in force, or from one to another.')
    .argument('<rules>', 'a file (- for stdin) or the number of a version')
    .argument('[others]', 'compare the first with these instead of the rules in force with the first')
    .option('--force', 'take rules that reject every call that they apply to, as fenbu rules set --force')
  return withRulesFlags(verb).action(diff)
}

async function diff(one: string, other: string | undefined, flags: DiffFlags): Promise<void> {
  const force = flags.force === true
  if (other !== undefined && !isVersion(one) && !isVersion(other))
    return await say(await readRules(one, force), await readRules(other, force))
  await withRules(flags, async (store) => {
    const first = await rulesOf(store, one, force)
    if (other === undefined) await say(await rulesInForce(store), first)
    else await say(first, await rulesOf(store, other, force))
  })
}

async function say(before: RuleDocument, after: RuleDocument): Promise<void> {
  const { diffRules } = await import('../../governance/index.ts')
  const sentences = diffRules(before, after)
  if (sentences.length === 0) printMessage('they say the same')
  for (const sentence of sentences) print(sentence)
}

async function rulesOf(store: RuleStore, name: string, force: boolean): Promise<RuleDocument> {
  return isVersion(name) ? (await store.read(Number(name))).book.document : await readRules(name, force)
}

function isVersion(name: string): boolean {
  return /^\d+$/.test(name)
}
