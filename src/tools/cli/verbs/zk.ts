import { Command } from 'commander'
import { zkCreateCommand } from './zk-create.ts'
import { zkGetCommand } from './zk-get.ts'
import { zkLsCommand } from './zk-ls.ts'
import { zkRmCommand } from './zk-rm.ts'
import { zkSetCommand } from './zk-set.ts'
import { zkStatCommand } from './zk-stat.ts'
import { zkWatchCommand } from './zk-watch.ts'

const EXAMPLES = `
Examples:
  fenbu zk ls --url fenbu://localhost                        list the children of /
  fenbu zk ls /shop --recursive --url zookeeper://zk1,zk2    list a subtree on ZooKeeper
  fenbu zk create /shop/prices 12 --parents --url fenbu://localhost
  fenbu zk set /shop/prices --url fenbu://localhost < prices.json
  fenbu zk watch /shop --recursive --url fenbu://localhost
  fenbu zk rm /shop --recursive --yes --url fenbu://localhost

For znodes with an ACL, put user:password in the file of --credentials-file, or in FENBU_CREDENTIALS.`

export function zkCommand(): Command {
  const verb = new Command('zk')
    .description('Read and change znodes on a fenbu server or ZooKeeper.')
    .addHelpText('after', EXAMPLES)
  for (const inner of [
    zkLsCommand(),
    zkGetCommand(),
    zkStatCommand(),
    zkSetCommand(),
    zkCreateCommand(),
    zkRmCommand(),
    zkWatchCommand(),
  ])
    verb.addCommand(inner)
  return verb
}
