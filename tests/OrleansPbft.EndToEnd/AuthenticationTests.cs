using OrleansPbft.Core;

namespace OrleansPbft.EndToEnd;

/// <summary>Real processes exchange session keys, and lose them whenever they are killed.</summary>
[Trait("Category", "Nightly")]
public sealed class AuthenticationTests
{
    [Fact]
    public async Task A_federation_that_replaces_its_session_keys_survives_kills_and_loses_nothing()
    {
        await using var federation = await Federation.CreateAsync(settings: ["--Pbft:SessionKeyLifetime=00:00:02"]);
        await federation.StartAllAsync();
        await using var load = federation.BeginLoad(clients: 2);
        await load.GoesOnAsync();

        for (var replica = 3; replica >= 2; replica--)
        {
            await federation.KillAsync(replica);
            await load.GoesOnAsync();
            await federation.StartAsync(replica);
            await federation.CaughtUpAsync(replica);
        }

        await federation.KillAllAsync();
        await federation.StartAllAsync();
        await load.GoesOnAsync();
        await federation.EndAsync(load);

        foreach (var replica in (await federation.StatusAsync()).Replicas)
            Assert.Equal(0, replica.Rejected.GetValueOrDefault(nameof(RejectReason.BadMac)));
    }
}
