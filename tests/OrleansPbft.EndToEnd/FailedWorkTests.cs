using System.Text.Json;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>The members of a federation decide on failed one-way calls with their consoles.</summary>
[Trait("Category", "Nightly")]
public sealed class FailedWorkTests : IDisposable
{
    private const string Source = """
        using Orleans.Concurrency;
        using OrleansPbft;

        return PbftHost.Run(args);

        public interface IPurse : IReplicatedGrain, IGrainWithStringKey
        {
            Task Pay(int cents);
            [OneWay] Task Receive(int cents);
            Task<int> Open();
            Task ReceiveLater();
        }

        public sealed class Purse : ReplicatedGrain, IPurse, IRemindable
        {
            private int _cents;
            private bool _isOpen;

            public Task Pay(int cents) => GrainFactory.GetGrain<IPurse>("bob").Receive(cents);
            public Task Receive(int cents) => _isOpen ? Task.FromResult(_cents += cents) : throw new InvalidOperationException("Not open.");
            public Task ReceiveLater() => RegisterOrUpdateReminder("interest", TimeSpan.Zero, Timeout.InfiniteTimeSpan);
            public Task ReceiveReminder(string name, TickStatus status) => Receive(1);
            public Task<int> Open() { _isOpen = true; return Task.FromResult(_cents); }
        }
        """;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-failed-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task The_charged_member_retries_a_call_and_a_quorum_discards_one()
    {
        await using var federation = await Federation.CreateAsync(
            ["--service", "Grains"],
            Federation.Quick,
            program: await SiloBuild.BuildAsync(_folder, "purses", Source, "1.0.0")
        );
        await federation.StartAllAsync();
        string[] folders = [.. federation.File.Current.Members.Select(member => federation.PathOf(member.Name))];
        await AskAsync(0, folders[0], "call", "Purse", "ada", "Pay", "30");
        await AskAsync(0, folders[0], "call", "Purse", "ada", "Pay", "40");
        await Poll.UntilNoneAsync(async () =>
            (await Federation.RunAsync(["--config", folders[0], "doctor"])).Output is var report
            && report.Contains("have failed, and are kept: 2.", StringComparison.Ordinal)
                ? null
                : report
        );
        await federation.SettledAsync();

        var list = await AskAsync(0, folders[1], "grains", "failed", "list", "--limit", "1");
        var first = $"{Assert.Single(list.GetProperty("work").EnumerateArray()).GetProperty("id")}";
        var text = (await Federation.RunAsync(["--config", folders[1], "grains", "failed", "list"])).Output;
        Assert.Empty(JsonFields.Problems("grains failed list", list));
        Assert.Contains($"{first}  Purse/bob.Receive [30]", text, StringComparison.Ordinal);
        Assert.Contains($"charged to {federation.File.Current.Members[0].Name}", text, StringComparison.Ordinal);

        await AskAsync(2, folders[0], "grains", "failed", "discard");
        await AskAsync(3, folders[0], "grains", "failed", "retry", "--method", "Purse.Pay");
        foreach (var voter in (int[])[0, 1, 2])
        {
            var vote = await AskAsync(0, folders[voter], "grains", "failed", "discard", first);
            Assert.Empty(JsonFields.Problems("grains failed discard", vote));
            Assert.Equal(2 - voter, vote.GetProperty("results")[0].GetProperty("missingVotes").GetInt32());
        }

        await federation.SettledAsync();
        await AskAsync(1, folders[0], "grains", "failed", "retry", "--all");
        await AskAsync(0, folders[0], "call", "Purse", "bob", "Open");
        await AskAsync(1, folders[1], "grains", "failed", "retry", "--all");
        var retried = await AskAsync(0, folders[0], "grains", "failed", "retry", "--method", "Purse.Receive");
        Assert.Empty(JsonFields.Problems("grains failed retry", retried));
        Assert.Equal(
            40,
            (await AskAsync(0, folders[0], "call", "Purse", "bob", "Open")).GetProperty("result").GetInt32()
        );

        await AskAsync(0, folders[0], "call", "Purse", "eve", "ReceiveLater");
        await Poll.UntilNoneAsync(async () =>
            (await Federation.RunAsync(["--config", folders[1], "doctor"])).Output is var report
            && report.Contains("The reminder Purse/eve.interest: Not open.", StringComparison.Ordinal)
                ? null
                : report
        );
        await federation.SettledAsync();
        Assert.Matches(
            @"Purse/eve.ReceiveReminder\s+The reminder Purse/eve.interest is tried again at .*\s+Not open\.",
            (await Federation.RunAsync(["--config", folders[1], "grains", "failed", "list"])).Output
        );
        await AskAsync(1, folders[1], "grains", "failed", "retry", "--all");
        await AskAsync(3, folders[1], "grains", "failed", "discard", "--all");
    }

    private static async Task<JsonElement> AskAsync(int expectedExitCode, string folder, params string[] command)
    {
        var (exitCode, output) = await Federation.RunAsync(["--config", folder, "--json", .. command]);
        Assert.True(exitCode == expectedExitCode, $"{string.Join(' ', command)}: {output}");
        return JsonElement.Parse(output);
    }
}
