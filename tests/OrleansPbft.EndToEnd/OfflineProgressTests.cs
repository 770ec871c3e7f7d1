using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A silo's program tells the console how far its offline task has come.</summary>
[Trait("Category", "Nightly")]
public sealed class OfflineProgressTests : IDisposable
{
    private readonly string _task = Directory.CreateTempSubdirectory("orleanspbft-task-").FullName;

    public void Dispose() => Directory.Delete(_task, recursive: true);

    [Theory]
    [InlineData(false, "checking")]
    [InlineData(true, "saving")]
    public async Task The_check_of_a_build_and_a_recovery_count_their_rows(bool isRecovery, string lastStep)
    {
        var backup = Path.Combine(Repository.HarboursUnderTest.Last(), "backup.pbft");
        new OfflineTask(new(backup, [], [], Until: null), isRecovery).Save(_task);

        await using var program = ProgramProcess.Start("Harbour", [], (OfflineTask.Variable, _task));

        Assert.Equal(0, await program.ExitAsync());
        Assert.Empty(OfflineResult.Load(_task)!.Problems);
        Assert.Matches($@"^{lastStep} the state of [\d,]+ rows: [\d,]+ read$", OfflineTask.ReadProgress(_task));
    }
}
