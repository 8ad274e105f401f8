import { Command } from 'commander'
import { rulesDiffCommand } from './rules-diff.ts'
import { rulesGetCommand } from './rules-get.ts'
import { rulesRollbackCommand } from './rules-rollback.ts'
import { rulesSetCommand } from './rules-set.ts'

const EXAMPLES = `
Examples:
  fenbu rules get --url fenbu://localhost > rules.json
  fenbu rules diff rules.json --url fenbu://localhost
  fenbu rules set rules.json --url fenbu://localhost
  fenbu rules rollback 3 --url fenbu://localhost
  fenbu rules set rules.json --url redis://cache

A rule document with a rate limit on one method and a circuit breaker on a service:
  {
    "format": 1,
    "rules": [
      { "service": "order", "method": "buy", "limit": { "type": "token-bucket", "perSecond": 500 } },
      { "service": "stock", "timeoutMs": 800, "breaker": { "slowCallMs": 300 } }
    ]
  }`

export function rulesCommand(): Command {
  const verb = new Command('rules')
    .description('Show and change governance rules: rate limits, circuit breakers, timeouts.')
    .addHelpText('after', EXAMPLES)
  for (const inner of [rulesGetCommand(), rulesSetCommand(), rulesDiffCommand(), rulesRollbackCommand()])
    verb.addCommand(inner)
  return verb
}
