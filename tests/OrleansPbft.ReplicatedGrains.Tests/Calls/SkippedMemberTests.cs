using System.Security.Claims;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using OrleansPbft.Client;
using OrleansPbft.Services;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A caller that has skipped the value of an unknown member does not send that type back.</summary>
public sealed class SkippedMemberTests
{
    private static readonly Contact Ada = new("ada@old", Country: "CH");
    private static readonly Version1.Contact Changed = new("ada@new");

    private readonly ReplicatedGrainTester _grains = new(typeof(AddressBook));

    private Version1.IAddressBook Older => _grains.GetGrain<Version1.IAddressBook>("ada");

    private IAddressBook Current => _grains.GetGrain<IAddressBook>("ada");

    [Fact]
    public async Task A_changed_copy_is_refused_before_it_is_sent_and_other_calls_work()
    {
        await Current.Update(Ada);
        var (read, before) = (await Older.Get(), _grains.Export());

        var refusal = await AssertRefusedAsync(Older.Update(read with { Mail = "ada@new" }));

        Assert.Contains("Contact lacks the member 'country'", refusal.Message);
        Assert.Contains("Update the program", refusal.Message);
        Assert.Equal(before, _grains.Export());
        await Older.SetMail("ada@new");
        await Older.UpdateAll(new([]));
        Assert.Equal(Ada with { Mail = "ada@new" }, await Current.Get());
    }

    [Fact]
    public async Task The_type_is_refused_inside_another_argument_and_as_a_derived_type()
    {
        await Current.Update(Ada);
        await Older.Get();

        await AssertRefusedAsync(Older.UpdateAll(new([Changed])));
        await AssertRefusedAsync(Older.Note(Changed));
    }

    [Fact]
    public async Task A_type_is_sent_until_a_value_was_skipped()
    {
        await Current.Update(Ada with { Country = null });

        await Older.Update(await Older.Get() with { Mail = "ada@new" });

        Assert.Equal(new("ada@new"), await Current.Get());
    }

    [Fact]
    public async Task A_skipped_null_counts_if_the_default_is_not_null()
    {
        await Older.Subscribe(new("ada@first"));
        await Older.WithCallId("a").Subscribe(new("ada@second"));
        Assert.Equal(new("ada@second", "weekly"), await Current.GetReader());
        await Current.Subscribe(new("ada@old", Newsletter: null));
        var read = await Older.GetReader();

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() =>
            Older.Subscribe(read with { Mail = "ada@new" })
        );
        await Older.WithCallId("a").Subscribe(new("ada@second"));

        Assert.Contains("lacks the member 'newsletter'. The caller has read a null", refusal.Message);
        Assert.Equal(new("ada@old", Newsletter: null), await Current.GetReader());
    }

    [Fact]
    public async Task A_signing_client_that_has_skipped_a_null_sends_the_type_only_if_the_default_is_null()
    {
        var older = _grains.EnrollSigningUser("ada@bank").GetGrain<Version1.IAddressBook>("ada");
        await Current.Subscribe(new("ada@old", Newsletter: null));
        var read = await older.GetReader();

        await older.Update(await older.Get());

        await Assert.ThrowsAsync<PbftOperationException>(() => older.Subscribe(read));
    }

    [Theory]
    [InlineData("null", null)]
    [InlineData("false 0 0.00 \"\" [] {} true 1 \"0\" [0] {\"a\":0} {\"$base64\":\"AA==\"}", "added")]
    public void Only_null_is_no_value(string values, string? expected) => Assert.All(values.Split(' '), json =>
        {
            var skipped = new SkippedMembers();
            RemoteGrainFactory
                .CreateReader(references: null, skipped)
                .Decode(
                    Codecs.For(typeof(Contact).Assembly).Of<Version1.Contact>(),
                    StoredForm.FromExport(Encoding.UTF8.GetBytes($$"""{"blank":null,"added":{{json}},"mail":""}""")),
                    ValueUse.Message
                );
            Assert.Equal(expected, skipped.BeginCheck()!.Add(typeof(Version1.Contact)));
        });

    [Fact]
    public async Task A_caller_that_has_retired_the_member_may_discard_it()
    {
        var retiring = _grains.GetGrain<Version3.IAddressBook>("ada");
        await Current.Update(Ada);

        await retiring.Update(await retiring.Get());

        Assert.Null((await Current.Get()).Country);
    }

    [Fact]
    public async Task A_stream_item_counts_like_a_result()
    {
        var seen = await SubscribeAsync(_grains.GetStreamProvider(), () => Current.Update(Ada));

        Assert.Contains("'country'", (await AssertRefusedAsync(Older.Update(seen))).Message);
    }

    [Fact]
    public async Task A_repetition_is_refused_as_an_unknown_outcome_because_its_id_may_have_run()
    {
        await Older.WithCallId("a").Update(Changed);
        await Current.Update(Ada);
        await Older.Get();

        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() =>
            Older.WithCallId("a").Update(Changed)
        );

        Assert.Contains("'country'", unknown.Message);
    }

    [Fact]
    public async Task The_users_of_a_client_share_what_was_skipped_and_other_clients_do_not()
    {
        var other = new ReplicatedGrainTester(typeof(AddressBook));
        var bob = new ClaimsPrincipal(new ClaimsIdentity([new(ClaimTypes.NameIdentifier, "bob")], "test"));
        await Current.Update(Ada);

        await Older.Get();

        await AssertRefusedAsync(_grains.ForUser(bob, "bank").GetGrain<Version1.IAddressBook>("bob").Update(Changed));
        await other.GetGrain<Version1.IAddressBook>("ada").Update(Changed);
        Assert.Equal(new("ada@new"), await other.GetGrain<IAddressBook>("ada").Get());
    }

    [Fact]
    public async Task A_signing_client_signs_nothing()
    {
        var older = _grains.EnrollSigningUser("ada@bank").GetGrain<Version1.IAddressBook>("ada");
        await Current.Update(Ada);

        await AssertRefusedAsync(older.Update(await older.Get()));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_routes_of_a_silo_share_what_was_skipped_and_each_client_has_its_own()
    {
        var builder = HostTests.Builder(1);
        builder.ConfigureSilo(
            static (_, silo) =>
                HostTests.AddGrain(silo.AddPbftLocalCluster().AddPbftStreams("books"), typeof(AddressBook))
        );
        await using var cluster = builder.Build();
        await cluster.DeployAsync(TestContext.Current.CancellationToken);
        var silo = cluster.Silos[0].ServiceProvider;
        var current = cluster.Client.GetGrain<IAddressBook>("ada");
        var ofClient = cluster.Client.GetGrain<Version1.IAddressBook>(current.GetGrainId());
        var ofSilo = silo.GetRequiredService<IGrainFactory>().GetGrain<Version1.IAddressBook>(current.GetGrainId());
        var injected = silo.GetRequiredService<IPbftClient>();

        var seen = await SubscribeAsync(silo.GetRequiredKeyedService<IStreamProvider>("books"), () =>
            current.Update(Ada)
        );

        await AssertRefusedAsync(ofSilo.Update(seen));
        await AssertRefusedAsync(injected.GetGrain<Version1.IAddressBook>("ada").Update(seen));
        await AssertRefusedAsync(injected.For(GrainCall.Service).GetGrain<Version1.IAddressBook>("ada").Update(seen));
        await ofClient.Note(Changed);
        await current.Subscribe(new("ada@old", Newsletter: null));
        var reader = await ofClient.GetReader();
        await Assert.ThrowsAsync<PbftOperationException>(() => ofClient.Subscribe(reader));
        await AssertRefusedAsync(ofClient.Update(await ofClient.Get()));
        await using var client = await PbftClient.ConnectAsync(
            new PbftClientOptions().UseOrleans(cluster.Client),
            TestContext.Current.CancellationToken
        );
        await client.GetGrain<Version1.IAddressBook>("ada").Note(Changed);
        var read = await client.For(GrainCall.Service).GetGrain<Version1.IAddressBook>("ada").Get();
        await AssertRefusedAsync(client.GetGrain<Version1.IAddressBook>("ada").Update(read));
        Assert.Equal(Ada, await current.Get());
    }

    private static async Task<PbftOperationException> AssertRefusedAsync(Task call)
    {
        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => call);
        Assert.StartsWith("Nothing was sent", refusal.Message);
        return refusal;
    }

    private static async Task<Version1.Contact> SubscribeAsync(IStreamProvider streams, Func<Task> publish)
    {
        var seen = new TaskCompletionSource<Version1.Contact>(TaskCreationOptions.RunContinuationsAsynchronously);
        var subscription = await streams
            .GetStream<Version1.Contact>("contacts", "ada")
            .SubscribeAsync(
                (item, _) => Task.FromResult(seen.TrySetResult(item)),
                failure => Task.FromResult(seen.TrySetException(failure))
            );
        await publish();
        var first = await seen.Task.InTime();
        await subscription.UnsubscribeAsync();
        return first;
    }

    public static class Version1
    {
        public abstract record Entry;

        public sealed record Contact([property: Id(0)] string Mail) : Entry;

        public sealed record Contacts(List<Contact> All);

        public sealed record Reader(string Mail);

        public interface IAddressBook : IReplicatedGrain, IGrainWithStringKey
        {
            Task<Reader> GetReader();

            Task Subscribe(Reader reader);

            Task<Contact> Get();

            Task Update(Contact contact);

            Task UpdateAll(Contacts contacts);

            Task Note(Entry entry);

            Task SetMail(string mail);
        }
    }

    public static class Version3
    {
        [Retired("Country")]
        public sealed record Contact([property: Id(0)] string Mail);

        public interface IAddressBook : IReplicatedGrain, IGrainWithStringKey
        {
            Task<Contact> Get();

            Task Update(Contact contact);
        }
    }

    public abstract record Entry;

    public sealed record Contact([property: Id(0)] string Mail, [property: Id(1)] string? Country = null) : Entry;

    public sealed record Contacts(List<Contact> All);

    public sealed record Reader(string Mail, string? Newsletter = "weekly");

    public interface IAddressBook : IReplicatedGrain, IGrainWithStringKey
    {
        Task<Reader> GetReader();

        Task Subscribe(Reader reader);

        Task<Contact> Get();

        Task Update(Contact contact);

        Task UpdateAll(Contacts contacts);

        Task Note(Entry entry);

        Task SetMail(string mail);
    }

    [AllowRead(GrainData.Events)]
    public sealed class AddressBook : ReplicatedGrain, IAddressBook
    {
        private Contact _contact = new("");
        private Reader _reader = new("");

        public Task<Reader> GetReader() => Task.FromResult(_reader);

        public Task Subscribe(Reader reader) => Task.FromResult(_reader = reader);

        public Task<Contact> Get() => Task.FromResult(_contact);

        public Task Update(Contact contact) =>
            this.GetStreamProvider("any").GetStream<Contact>("contacts", Key).OnNextAsync(_contact = contact);

        public Task UpdateAll(Contacts contacts) => contacts.All is [.., var last] ? Update(last) : Task.CompletedTask;

        public Task Note(Entry entry) => Task.CompletedTask;

        public Task SetMail(string mail) => Update(_contact with { Mail = mail });
    }
}
