[assembly: Trait("Tier", "integration")]

// All nodes of a process share their I/O threads, which a mishap may stall.
[assembly: Xunit.v3.Parallelization(Mode = Xunit.Sdk.ParallelMode.None)]
