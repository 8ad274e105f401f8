// node server.js STACK: serves echo and reports its port. It answers each message with the CPU time that it has used since
// the previous one, in microseconds.
const { serve } = await import(`./stacks/${process.argv[2]}.js`)
const port = await serve()
let last = process.cpuUsage()

process.on('message', () => {
  const used = process.cpuUsage(last)
  last = process.cpuUsage()
  process.send({ cpuUs: used.user + used.system })
})
process.on('disconnect', () => process.exit())
process.send({ port })
