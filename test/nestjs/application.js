/** Returns the functions that start a Nest application, for any version of Nest. */
export function applications({ common, core, fenbuNest, serverUrl }) {
  const { Module } = common
  const { FENBU_APP, FenbuModule } = fenbuNest

  function moduleOf(name, metadata) {
    const type = { [name]: class {} }[name]
    Module(metadata)(type)
    return type
  }

  /** Runs `use` with an application and the entries of Nest's logger. */
  async function withNest({ imports = [], providers = [], controllers = [], options = {}, instrument }, use) {
    const root = FenbuModule.forRoot({ url: serverUrl(), consume: { timeoutMs: 60_000 }, ...options })
    const entries = []
    // An earlier test of this process may have left a count of suppressed records.
    const isOwn = (args) => args.at(-1) === 'fenbu' && !args[0].includes('event=log.suppressed')
    const write =
      (level) =>
      (...args) =>
        isOwn(args) && entries.push([level, ...args.slice(0, -1)])
    const logger = { log: write('log'), warn: write('warn'), error: write('error') }
    const nest = await core.NestFactory.createApplicationContext(
      moduleOf('Root', { imports: [...imports, root], providers, controllers }),
      { logger, abortOnError: false, instrument },
    )
    try {
      await use({ nest, app: nest.get(FENBU_APP), entries })
    } finally {
      await nest.close()
    }
  }

  return { moduleOf, withNest }
}
