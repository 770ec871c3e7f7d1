using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The record that a server has written for a user, in a full state and in an import.</summary>
public sealed class UserRecordTests
{
    [Fact]
    public void The_first_write_for_a_user_in_a_full_state_must_free_more_than_that_record_takes()
    {
        var grains = new ExecutedGrains(typeof(Dossier));
        var server = ExecutedGrains.Authority;
        grains.Call(GrainCall.SetRoles($"{server}", "web", []));
        grains.Call(GrainCall.AllowUsers($"{server}", new("bank", [])));
        grains.Call(ExecutedGrains.CallOf<Dossier>(nameof(IDossier.Rename), new string('x', 300)));

        Assert.Throws<OperationRejectedException>(() => Shorten(299));
        Shorten(1);

        Assert.True(new ClientDirectory(grains.Service.Values, []).HasUser("ada@bank"));

        void Shorten(int chars)
        {
            var call = ExecutedGrains.CallOf<Dossier>(nameof(IDossier.Replace), new string('x', chars));
            grains.Service.Apply(
                (call with { User = new("ada@bank", []) }).Encode(),
                new()
                {
                    Client = server,
                    IsStateFull = true,
                    Sequence = new(9),
                }
            );
        }
    }

    [Fact]
    public void A_consent_is_verified_also_for_a_name_without_a_domain()
    {
        using var key = KeyPair.Create();
        var grains = new ExecutedGrains(typeof(Dossier));

        Assert.Throws<OperationRejectedException>(() =>
            grains.Service.Apply(
                GrainCall.SetRoles($"{KeyConsent.Create(key, "bob")}", "ada", []).Encode(),
                new() { Client = ExecutedGrains.Authority, Sequence = new(1) }
            )
        );
        grains.Call(GrainCall.SetRoles($"{KeyConsent.Create(key, "ada")}", "ada", []));
    }

    [Theory]
    [InlineData(ClientDirectory.Users)]
    [InlineData(HistoryStore.Prefix, GrainMetadata.Prefix)]
    public async Task An_import_knows_a_user_from_its_record_or_from_a_history(params string[] missingRows)
    {
        var grains = await WriteForAdaAsync();

        var imported = ImportWithout(grains, missingRows);

        Assert.Contains(
            "MoveUserAsync",
            Assert.Throws<PbftOperationException>(() => imported.EnrollSigningUser("ada@bank")).Message
        );
        imported.EnrollSigningUser("bob@bank");
    }

    [Fact]
    public async Task An_import_marks_a_key_that_has_got_the_name_of_a_user_without_a_move()
    {
        var old = new ReplicatedGrainTester(typeof(Dossier));
        old.Import(Without(await WriteForAdaAsync(), ClientDirectory.Users));
        var ada = old.SignInAs("ada@bank");

        var imported = ImportWithout(old, ClientDirectory.Users);

        imported.Client = ada;
        Assert.True((await imported.GetOwnRolesAsync(TestContext.Current.CancellationToken))!.IsMovedFromServer);
    }

    private static async Task<ReplicatedGrainTester> WriteForAdaAsync()
    {
        var grains = new ReplicatedGrainTester(typeof(Dossier));
        grains.SignInAs("web");
        grains.AllowUsers(new("bank", []));
        await grains.ForUser(UserTests.User("ada"), "bank").GetGrain<IDossier>("a").Replace("one");
        return grains;
    }

    private static string Without(ReplicatedGrainTester grains, params string[] rows) =>
        string.Join('\n', grains.ExportRows().Split('\n').Where(line => !rows.Any(line.Contains)));

    private static ReplicatedGrainTester ImportWithout(ReplicatedGrainTester grains, params string[] rows)
    {
        var imported = new ReplicatedGrainTester(typeof(Dossier));
        imported.Import(HistoryStorageTests.Import(typeof(Dossier), Without(grains, rows)));
        return imported;
    }
}
