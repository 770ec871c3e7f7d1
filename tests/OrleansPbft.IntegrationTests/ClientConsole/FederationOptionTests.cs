using System.Globalization;
using System.Runtime.Versioning;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>--config: a folder instead of a silo's address, and the commands that do not accept it.</summary>
public sealed class FederationOptionTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("orleanspbft-config-").FullName;

    private string Client => Path.Combine(_directory, "cluster", "client");

    [Theory]
    [InlineData("only with a single silo", "fault list --config x")]
    [InlineData("only with a single silo", "demo lie --config x")]
    public async Task Commands_and_options_that_do_not_work_with_config_are_refused(string reason, string line)
    {
        var run = await ConsoleRun.OfAsync(line.Split(' '));

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains(reason, run.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_error_for_an_incomplete_folder_names_the_missing_file()
    {
        var missing = await ConsoleRun.OfAsync("put", "a", "b", "--config", _directory);
        await InitAsync();
        File.Delete(Path.Combine(Client, "client.pem"));
        var keyless = await ConsoleRun.OfAsync("put", "a", "b", "--config", Client);

        Assert.Equal((ExitCode.Failure, ExitCode.Failure), (missing.ExitCode, keyless.ExitCode));
        Assert.Contains("cluster.json", missing.Errors, StringComparison.Ordinal);
        Assert.Contains("client.pem", keyless.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("grains quarantine end A.Pay", "http://127.0.0.1:8")]
    [InlineData("grains outbox list", "http://127.0.0.1:8")]
    [InlineData("grains migration Account", "http://127.0.0.1:8")]
    [InlineData("grains quarantine end A.Pay --endpoint http://127.0.0.1:1", "http://127.0.0.1:1")]
    public async Task A_members_folder_selects_its_silo_unless_an_endpoint_is_given(string line, string silo)
    {
        await InitAsync();

        var run = await ConsoleRun.OfAsync([
            .. line.Split(' '),
            "--folder",
            Path.Combine(_directory, "cluster", "replica-2"),
        ]);

        Assert.Contains($"No cluster answers at {silo}.", run.Errors, StringComparison.Ordinal);
    }

    /// <summary>The console refuses to use its key if others can read the file.</summary>
    [Fact]
    [UnsupportedOSPlatform("windows")]
    public async Task A_key_that_others_can_read_is_not_used()
    {
        Requires.Unix("file modes");
        await InitAsync();
        File.SetUnixFileMode(Path.Combine(Client, "client.pem"), UnixFileMode.UserRead | UnixFileMode.OtherRead);

        var run = await ConsoleRun.OfAsync("get", "a", "--config", Client);

        Assert.Equal(ExitCode.Failure, run.ExitCode);
        Assert.Contains("chmod 600", run.Errors, StringComparison.Ordinal);
    }

    /// <summary>If no replica answers, the client names each of them, and so does the status.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Unreachable_replicas_are_named()
    {
        await InitAsync();
        var file = ClusterFile.Load(Path.Combine(Client, "cluster.json"));

        string[] command = ["put", "a", "b", "--config", Client, "--json", "--timeout"];
        var put = await SafetyNet.TimeOutAsync(
            seconds => ConsoleRun.OfAsync([.. command, seconds.ToString(CultureInfo.InvariantCulture)]),
            wasTooShort: attempt =>
                file.Current.Members.Any(member =>
                    !attempt.Output.Contains($"{member.Address}", StringComparison.Ordinal)
                )
        );
        var status = await ConsoleRun.OfAsync("status", "--config", Client);

        Assert.Equal((ExitCode.Failure, ExitCode.Failure), (put.ExitCode, status.ExitCode));
        Assert.Equal("unreachable", put.Json.GetProperty("error").GetProperty("code").GetString());
        Assert.Contains("No replica answers", status.Errors, StringComparison.Ordinal);
        for (var i = 0; i < 4; i++)
        {
            Assert.Contains($"replica {i} at {file.Current.Members[i].Address}", put.Output, StringComparison.Ordinal);
            Assert.Contains(
                $"replica {i} at {file.Current.Members[i].Address}",
                status.Errors,
                StringComparison.Ordinal
            );
        }
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    // Nothing listens on ports below 10 here.
    private Task<ConsoleRun> InitAsync() =>
        ConsoleRun.OfAsync(
            "keys",
            "init",
            "--out",
            Path.Combine(_directory, "cluster"),
            "--port",
            "2",
            "--http-port",
            "6"
        );
}
