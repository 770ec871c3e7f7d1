using OrleansPbft;
using OrleansPbft.Testing;
using PbftApp.Grains;

namespace PbftApp.Tests;

public class SchemaTests
{
    // Fails if a change would lose or misread stored data. Otherwise it updates the file, which you commit.
    // If a grain publishes events, call it before the check, so that the file also has their classes.
    [Fact]
    public void An_upgrade_keeps_what_earlier_versions_have_stored()
    {
        var grains = typeof(Account)
            .Assembly.GetTypes()
            .Where(type => type.IsSubclassOf(typeof(ReplicatedGrain)) && !type.IsAbstract);

        new ReplicatedGrainTester([.. grains]).CheckSchema("grains.schema");
    }
}
