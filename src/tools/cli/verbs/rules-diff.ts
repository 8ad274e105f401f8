import { Command } from 'commander'
import type { RuleDocument } from '../../../governance/index.ts'
import type { RuleStore } from '../../../governance/internal.ts'
import { activeRules, type RulesFlags, readRules, withRules, withRulesFlags } from '../clients/with-rules.ts'
import { print, printMessage } from '../output/output.ts'

interface DiffFlags extends RulesFlags {
  readonly force?: true
}

export function rulesDiffCommand(): Command {
  const verb = new Command('diff')
    .description(
      'Describe the differences between the active rules and other rules, or between two sets of rules.',
    )
    .argument('<rules>', 'file (- for stdin) or version number')
    .argument('[others]', 'file or version number; if given, show the changes from <rules> to these')
    .option('--force', 'accept rules that reject every matching call, as fenbu rules set --force does')
  return withRulesFlags(verb).action(diff)
}

async function diff(one: string, other: string | undefined, flags: DiffFlags): Promise<void> {
  const force = flags.force === true
  if (other !== undefined && !isVersion(one) && !isVersion(other))
    return await printDiff(await readRules(one, force), await readRules(other, force))
  await withRules(flags, async (store) => {
    const first = await rulesOf(store, one, force)
    if (other === undefined) await printDiff(await activeRules(store), first)
    else await printDiff(first, await rulesOf(store, other, force))
  })
}

async function printDiff(before: RuleDocument, after: RuleDocument): Promise<void> {
  const { diffRules } = await import('../../../governance/internal.ts')
  const sentences = diffRules(before, after)
  if (sentences.length === 0) printMessage('no differences')
  for (const sentence of sentences) print(sentence)
}

async function rulesOf(store: RuleStore, name: string, force: boolean): Promise<RuleDocument> {
  return isVersion(name) ? (await store.read(Number(name))).book.document : await readRules(name, force)
}

function isVersion(name: string): boolean {
  return /^\d+$/.test(name)
}
