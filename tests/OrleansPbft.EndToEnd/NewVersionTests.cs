using System.Security.Cryptography;
using System.Text.Json;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>New code keeps the results of old calls. Each version is a real build of an application.</summary>
[Trait("Category", "Nightly")]
public sealed class NewVersionTests(NewVersionTests.Builds builds) : IClassFixture<NewVersionTests.Builds>, IDisposable
{
    private const string Removal = "member:Purse.PurseState.cents";

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("orleanspbft-versions-");

    private string[] Settings => [$"--Pbft:JournalDirectory={_data.FullName}"];

    public void Dispose() => _data.Delete(recursive: true);

    [Fact]
    public async Task A_killed_local_cluster_accepts_new_code_only_if_it_can_read_the_state()
    {
        await using (var killed = await StartAsync(builds.First))
            Assert.Equal(100, await PutAsync(killed, 100));

        Assert.Matches("Purse/alice: its state cannot be read.*'cents'", await RefusalAsync(builds.Renamed));

        await using (var next = await StartAsync(builds.Second))
            Assert.Equal(199, await PutAsync(next, 100));
        await using var again = await StartAsync(builds.Second);
        Assert.Equal(298, await PutAsync(again, 100));
    }

    [Fact]
    public async Task Another_class_behind_an_injected_service_is_new_code()
    {
        await using (var killed = await StartAsync(builds.First))
            Assert.Equal(100, await PutAsync(killed, 100));

        await using var next = await SiloProcess.StartAsync(Settings, [("FEES", "one cent")], builds.First);

        Assert.Equal(199, await PutAsync(next, 100));
        await next.Process.SaidAsync("continues with new code", "the registration of Purses.IFees has changed");
    }

    [Fact]
    public async Task New_code_starts_although_the_primary_lost_its_journal()
    {
        await using (var killed = await StartAsync(builds.First))
            Assert.Equal(100, await PutAsync(killed, 100));
        Directory.Delete(Path.Combine(_data.FullName, "replica-0"), recursive: true);

        await using var next = await StartAsync(builds.Second);
        Assert.Equal(199, await PutAsync(next, 100));
    }

    [Fact]
    public async Task A_member_with_other_code_does_not_execute_and_says_what_differs()
    {
        await using var federation = await Federation.CreateAsync(
            ["--service", "Grains"],
            Federation.Quick,
            program: builds.First
        );
        await federation.StartAllAsync(without: 0); // so replica 3 takes part in every call
        Assert.Equal(0, (await federation.AskAsync("call", "Purse", "alice", "Put", "100")).ExitCode);
        var agreed = ConfigurationChanges.Of(federation.Newest().Current.Program).Digest.ToHex();
        Assert.Equal(agreed, await PrintDigestAsync(builds.FirstAgain));
        Assert.NotEqual(agreed, await PrintDigestAsync(builds.Second));
        await federation.KillAsync(3);

        federation.Program = builds.Second;
        await federation.StartAsync(3);

        await federation[3].SaidAsync("another program than the agreed one", "Purses has changed");
        await Poll.UntilNoneAsync(async () =>
            (await federation.StatusAsync()).Replicas[3].State is not "Inactive" and var state ? state : null
        );
        await federation.KillAsync(3);
        federation.Program = builds.FirstAgain;
        await federation.StartAsync(3);
        Assert.StartsWith(
            "200",
            (await federation.AskAsync("call", "Purse", "alice", "Put", "100")).Output,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_local_cluster_removes_data_only_with_the_setting()
    {
        await using (var killed = await StartAsync(builds.First))
            Assert.Equal(100, await PutAsync(killed, 100));

        Assert.Matches($"{Removal} deletes 1 value.*Pbft:AllowRemovals", await RefusalAsync(builds.Retired));

        await using var next = await SiloProcess.StartAsync(
            [.. Settings, $"--Pbft:AllowRemovals={Removal}"],
            [],
            builds.Retired
        );
        Assert.Equal(1, await PutAsync(next, 1));
    }

    [Fact]
    public async Task A_local_cluster_refuses_a_missing_or_misspelt_choice_about_a_past()
    {
        const string Allow = $"--Pbft:AllowRemovals={Removal}";
        await using (var killed = await StartAsync(builds.First))
            Assert.Equal(100, await PutAsync(killed, 100));

        Assert.Contains($"add keep-past:{Removal} or hide-past:{Removal}", await RefusalAsync(builds.Migrated, Allow));
        await using (
            var kept = await SiloProcess.StartAsync([.. Settings, $"{Allow},keep-past:{Removal}"], [], builds.Migrated)
        )
            Assert.Equal(101, await PutAsync(kept, 1));

        Assert.Contains(
            $"{Removal}s is no migrated value. These are: {Removal}.",
            await RefusalAsync(builds.Migrated, $"{Allow},hide-past:{Removal}s")
        );
        await using var hidden = await SiloProcess.StartAsync(
            [.. Settings, $"{Allow},hide-past:{Removal}"],
            [],
            builds.Migrated
        );
        Assert.Equal(102, await PutAsync(hidden, 1));
    }

    [Fact]
    public async Task Members_see_and_approve_a_removal()
    {
        await using var federation = await Federation.CreateAsync(
            ["--service", "Grains"],
            Federation.Quick,
            program: builds.First
        );
        await federation.StartAllAsync();
        Assert.Equal(0, (await federation.AskAsync("call", "Purse", "alice", "Put", "100")).ExitCode);
        string[] build = ["--", "dotnet", builds.Retired];
        Assert.Contains(
            $"{Removal} deletes 1 value, such as in Purse/alice.",
            await RefusalOfAsync(["check", .. build])
        );
        for (var member = 0; member < 4; member++)
            await federation.AdministerAsync(member, ["cluster", "upgrade", "check", "--allow-removal", .. build]);
        Assert.Contains($"This build removes data: {Removal}.", await RefusalOfAsync("propose"));

        var id =
            $"{(await federation.AdministerAsync(0, "cluster", "upgrade", "propose", "--allow-removal")).GetProperty("id")}";
        Assert.Contains(
            $"removal:{Removal} = for ",
            $"{await federation.AdministerAsync(1, "members", "proposals", id)}"
        );
        foreach (var member in (int[])[1, 2])
            await federation.AdministerAsync(member, "members", "approve", id);
        federation.Program = builds.Retired;
        for (var member = 0; member < 4; member++)
        {
            await federation[member].ExitAsync();
            Assert.Contains(
                $"The proposal {id} is approved by replica-0, replica-1, replica-2: ",
                federation[member].Output
            );
            await federation.KillAsync(member);
        }

        await federation.StartAllAsync();

        Assert.Equal("7", (await federation.AskAsync("call", "Purse", "alice", "Put", "7")).Output.Split()[0]);

        async Task<string> RefusalOfAsync(params string[] arguments)
        {
            await using var console = ProgramProcess.Start(
                "Client",
                ["--config", federation.FolderOf(0), "cluster", "upgrade", .. arguments],
                federation.Environment
            );
            Assert.NotEqual(0, await console.ExitAsync());
            return console.Errors;
        }
    }

    private static async Task<string?> PrintDigestAsync(string program)
    {
        await using var console = ProgramProcess.Start(
            "Client",
            ["cluster", "upgrade", "digest", "--json", "--", "dotnet", program]
        );
        Assert.True(await console.ExitAsync() == 0, console.Output + console.Errors);
        var json = JsonElement.Parse(console.Output);
        Assert.Empty(JsonFields.Problems("cluster upgrade digest", json));
        return json.GetProperty("digest").GetString();
    }

    private static async Task<long> PutAsync(SiloProcess silo, long cents)
    {
        var (_, body) = await silo.SendAsync(
            HttpMethod.Post,
            "/v1/grains",
            $$"""{"grain":"Purse","key":"alice","call":"Put","args":[{{cents}}]}"""
        );
        return body.GetProperty("answer").GetInt64();
    }

    private Task<SiloProcess> StartAsync(string program) => SiloProcess.StartAsync(Settings, [], program);

    /// <summary>
    /// Starts a program that must end at once and leave every byte of the data as it was. Returns its message.
    /// </summary>
    private async Task<string> RefusalAsync(string program, params string[] settings)
    {
        var before = DigestData();
        await using var silo = ProgramProcess.Start(program, ["--Urls=http://127.0.0.1:0", .. Settings, .. settings]);
        Assert.Equal(1, await silo.ExitAsync());
        Assert.Equal(before, DigestData());
        return silo.Errors;
    }

    private string[] DigestData() =>
        [
            .. _data
                .EnumerateFiles("*", SearchOption.AllDirectories)
                .Where(static file => file.Name != "owner")
                .Select(static file =>
                    $"{file.FullName} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file.FullName)))}"
                )
                .Order(),
        ];

    /// <summary>Builds the versions against the libraries that are built already.</summary>
    public sealed class Builds : IAsyncLifetime
    {
        private const string Source = """
            using Microsoft.Extensions.DependencyInjection;
            using OrleansPbft;

            var fees = Environment.GetEnvironmentVariable("FEES") is null ? typeof(Purses.NoFee) : typeof(Purses.OneCent);
            return OrleansPbft.PbftHost.Run(args, silo => silo.Services.AddSingleton(typeof(Purses.IFees), fees));

            namespace Purses
            {
                public interface IPurse : IReplicatedGrain
                {
                    Task<long> Put(long cents);
                }

                public interface IBell : IGrainWithStringKey // Orleans generates a file for each interface, named after the assembly's version
                {
                    Task Ring();
                }

                file static class Limits
                {
                    public static readonly long[] Cents = [1, 10, 100];
                }

                public interface IFees
                {
                    long Cents { get; }
                }

                public sealed class NoFee : IFees
                {
                    public long Cents => 0;
                }

                public sealed class OneCent : IFees
                {
                    public long Cents => 1;
                }

                public sealed class PurseState
                {
                    public long Cents { get; set; }
                }

                public sealed class Purse(IFees fees) : ReplicatedGrain<PurseState>, IPurse
                {
                    public Task<long> Put(long cents) => Task.FromResult(State.Cents += cents - fees.Cents);
                }
            }
            """;

        private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-builds-");

        public string First { get; private set; } = "";

        /// <summary>The same source, built in another directory with another version number.</summary>
        public string FirstAgain { get; private set; } = "";

        /// <summary>Has a new property, and takes a fee of 1.</summary>
        public string Second { get; private set; } = "";

        /// <summary>Has renamed the stored property.</summary>
        public string Renamed { get; private set; } = "";

        /// <summary>Has retired the stored property, and counts in another.</summary>
        public string Retired { get; private set; } = "";

        /// <summary>Like <see cref="Retired"/>, with a migration that reads the retired property.</summary>
        public string Migrated { get; private set; } = "";

        public async ValueTask InitializeAsync()
        {
            First = await SiloBuild.BuildAsync(_folder, "first", Source, version: "1.0.0");
            FirstAgain = await SiloBuild.BuildAsync(_folder, "elsewhere", Source, version: "1.10.0-beta");
            Second = await SiloBuild.BuildAsync(
                _folder,
                "second",
                Source
                    .Replace(
                        "{ get; set; }",
                        "{ get; set; }\npublic string Note { get; set; } = \"\";",
                        StringComparison.Ordinal
                    )
                    .Replace("+= cents", "+= cents - 1", StringComparison.Ordinal),
                version: "1.0.0"
            );
            var retired = Source
                .Replace("Cents", "Balance", StringComparison.Ordinal)
                .Replace(
                    "public sealed class PurseState",
                    "[Retired(\"Cents\")] public sealed class PurseState",
                    StringComparison.Ordinal
                );
            Retired = await SiloBuild.BuildAsync(_folder, "retired", retired, version: "1.0.0");
            Migrated = await SiloBuild.BuildAsync(
                _folder,
                "migrated",
                retired.Replace(
                    "public Task<long> Put",
                    """[Migration(1)] public void Move([FromField("Cents", State = "state")] long cents) => State.Balance = cents; public Task<long> Put""",
                    StringComparison.Ordinal
                ),
                version: "1.0.0"
            );
            Renamed = await SiloBuild.BuildAsync(
                _folder,
                "renamed",
                Source.Replace("Cents", "Balance", StringComparison.Ordinal),
                version: "1.0.0"
            );
        }

        public ValueTask DisposeAsync()
        {
            _folder.Delete(recursive: true);
            return default;
        }
    }
}
