[assembly: Trait("Tier", "integration")]
[assembly: AssemblyFixture(typeof(Pinyon.EntityFrameworkCore.Tests.MySqlServer))]
