// Loaded into a primary with two workers: its first two attempts to replace one fail, in both ways in which Node.js reports that.
import cluster from 'node:cluster'

if (cluster.isPrimary) {
  const { fork } = cluster
  let forks = 0
  cluster.fork = () => {
    forks++
    if (forks === 4) throw new Error('spawn ENOMEM')
    cluster.setupPrimary({ cwd: forks === 3 ? `${import.meta.dirname}/missing` : process.cwd() })
    return fork()
  }
}
