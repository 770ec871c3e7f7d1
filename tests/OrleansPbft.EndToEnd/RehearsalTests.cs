using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>One member rehearses the backups that releases have written, with the console and a real silo.</summary>
[Trait("Category", "Nightly")]
public sealed class RehearsalTests : IDisposable
{
    private readonly string _temporary = Directory.CreateTempSubdirectory("orleanspbft-rehearsal-").FullName;

    public static TheoryData<string> Harbours => FrozenFiles.Harbours;

    public void Dispose() => Directory.Delete(_temporary, recursive: true);

    [Theory, MemberData(nameof(Harbours))]
    public async Task A_piped_backup_of_a_federation_is_served_with_a_held_outbox_and_then_deleted(string release)
    {
        Requires.Unix("signals");
        await using var rehearsal = ProgramProcess.Start(
            "Client",
            ["cluster", "rehearse", "--backup", "/dev/stdin", "--", "dotnet", ProgramProcess.PathOf("Harbour")],
            ("TMPDIR", _temporary)
        );
        await rehearsal.TypeAsync(File.ReadAllBytes(Path.Combine(release, "backup.pbft")));
        var endpoint = (await rehearsal.LineAsync("Try:")).Split(' ')[^3];

        var copy = await ClusterInfo.FetchAsync(new(endpoint), TestContext.Current.CancellationToken);
        Assert.Equal((true, null), (copy.IsRehearsal, copy.RecoveredFrom));
        await using (var list = ProgramProcess.Start("Client", ["grains", "outbox", "list", "--endpoint", endpoint]))
            await list.SaidAsync("attempts: 0", "is a rehearsal");
        await ProgramProcess
            .Start("Client", ["grains", "outbox", "release", "--endpoint", endpoint])
            .AssertRefusesAsync(2, "never sends");

        rehearsal.Signal(ProgramProcess.Interrupt);
        await rehearsal.ExitAsync();
        Assert.Empty(Directory.GetDirectories(_temporary, "*pbft-*"));
    }
}
