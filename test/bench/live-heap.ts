// Loaded into a process with --expose-gc: now and then, it collects the garbage and prints what is left (MiB).
setInterval(() => {
  gc!()
  const { heapUsed, external } = process.memoryUsage()
  console.error(`live heap ${Math.round((heapUsed + external) / 2 ** 20)}`)
}, 10_000).unref()
