// A NestJS application with workflows and only a database. The argument names the part of its start that fails.
import 'reflect-metadata'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { FenbuModule, InjectWorkflows, Schedule } from 'fenbu/nestjs'
import Libsql from 'libsql'

function pass(part) {
  if (part === process.argv[2]) throw new Error(`${part} has failed`)
}

let onTick = () => {}
class Reports {
  constructor(workflows) {
    workflows.define('send', () => {})
    pass('constructor')
  }
  onModuleInit() {
    pass('onModuleInit')
  }
  onApplicationBootstrap() {
    pass('onApplicationBootstrap')
  }
  report() {
    onTick()
  }
}
InjectWorkflows()(Reports, undefined, 0)
Schedule('report', '* * * * * *', { catchUpMs: 0 })(Reports.prototype, 'report')

class Root {}
Module({
  imports: [FenbuModule.forRoot({ workflows: { client: new Libsql(':memory:') } })],
  providers: [Reports],
})(Root)

try {
  const nest = await NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false })
  await new Promise((resolve) => (onTick = resolve))
  await nest.close()
  console.log('closed after a tick')
} catch (error) {
  console.log(error.message)
}
