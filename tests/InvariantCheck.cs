[assembly: Pinyon.TestKit.InvariantCheck]
[assembly: AssemblyFixture(typeof(Pinyon.TestKit.InvariantCheckAttribute))]
