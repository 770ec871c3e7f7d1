using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using static OrleansPbft.ReplicatedGrains.Tests.UnionTests;

namespace OrleansPbft.ReplicatedGrains.Tests;

[Trait("Category", "Long")]
public sealed class ProjectedUnionTests
{
    [Fact]
    public async Task A_mapping_gets_a_union_and_a_table_of_versions_follows_one_of_its_cases()
    {
        await using var rig = new Hosts();
        await rig.Tester.GetGrain<IShelter>("a").Admit(new Cat("Tom"));
        await rig.Tester.GetGrain<IShelter>("a").Admit(7);
        await rig.UseAsync("SQLite");

        var projection = await rig.StartHostAsync(static builder =>
            builder
                .From<IShelter>()
                .MapCollection("all", static (string _, Pet pet) =>
                    new PetRow { Name = pet is Cat cat ? cat.Name : $"{pet.Value}" }
                )
                .MapVersions<NameRow>("last.cat.name")
        );
        await Hosts.WaitAsync(projection);

        Assert.Equal(["7", "Tom"], rig.Query(static tables => tables.Pets.Select(row => row.Name).Order().ToList()));
        Assert.Equal(
            ["Tom"],
            rig.Query(static tables =>
                tables.Names.Where(row => row.Status == VersionRow.Known).Select(row => row.Value).ToList()
            )
        );
    }

    internal sealed class Tables(DbContextOptions<Tables> options) : DbContext(options)
    {
        public DbSet<PetRow> Pets => Set<PetRow>();

        public DbSet<NameRow> Names => Set<NameRow>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
    }

    internal sealed class PetRow : ProjectedRow
    {
        public required string Name { get; init; }
    }

    internal sealed class NameRow : VersionRow;

    private sealed class Hosts() : ProjectionHosts<Tables>(typeof(Shelter));
}
