using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Services.Tests;

/// <summary>
/// The list of clients is a part of the state, which only the clients in the cluster file may change.
/// </summary>
public sealed class ClientRegisterTests
{
    private static readonly ClientId Operator = new(1);
    private static readonly ClientId Alice = new(0xA11CE);

    private readonly ClientRegister _register = new([(Operator, "operator")]) { RequiresConsent = false };

    [Fact]
    public void A_client_is_allowed_until_it_is_removed()
    {
        Assert.False(_register.Allows(Alice));

        Assert.Equal([new($"{Alice}", "alice", By: $"{Operator}")], Change(new AllowClient($"{Alice}", "alice")));
        Assert.True(_register.Allows(Alice));
        Assert.Equal(["operator", "alice"], Ask("").Select(static client => client.Name));
        Assert.Equal(["alice"], Ask($"{Operator}").Select(static client => client.Name));
        // A query that had to be ordered.
        Assert.Equal(["alice"], Change(new ListClients($"{Operator}"), by: Alice).Select(static client => client.Name));

        Assert.Equal(["alice"], Change(new RemoveClient($"{Alice}")).Select(static client => client.Name));
        Assert.False(_register.Allows(Alice));
        Assert.Empty(Change(new RemoveClient($"{Alice}")));
    }

    [Fact]
    public void A_page_is_charged_for_its_entries_and_the_end_of_an_epoch_does_not_read_them()
    {
        for (var i = 1000u; i < 1100; i++)
            Change(new AllowClient($"{new ClientId(i)}", "client"));

        _register.BeginRequest();
        _register.SetPermanent([(Operator, "operator")]);
        Assert.Equal(Work.OfClientEntry, _register.Steps); // reads only the operator's entry

        _register.BeginRequest();
        var commandCost = (2 * Work.OfClientEntry) + new ListClients("").Encode().Length;
        Assert.Equal(101, Ask("").Length);
        Assert.Equal(commandCost + (101 * Work.OfClientEntry), _register.Steps);
    }

    [Fact]
    public void Only_permanent_clients_may_change_the_list_and_they_cannot_be_removed()
    {
        Change(new AllowClient($"{Alice}", "alice"));
        var root = ((IStateMachine)_register).State.Root;

        Refuses("Only the clients in the cluster file", new AllowClient($"{new ClientId(2)}", "eve"), by: Alice);
        Refuses("Only the clients in the cluster file", new AllowClient($"{new ClientId(2)}", "eve"), by: new(2));
        Refuses("stays on the list", new RemoveClient($"{Operator}"));
        Refuses("stays on the list", new AllowClient($"{Operator}", "me"));
        Refuses("32 hexadecimal digits", new AllowClient("A11CE", "alice"));
        Refuses("32 hexadecimal digits", new AllowClient($"{Alice}".ToUpperInvariant(), "alice"));
        Refuses("1 to 64 ASCII letters", new AllowClient($"{Alice}", ""));
        Refuses("1 to 64 ASCII letters", new AllowClient($"{Alice}", "a\nb"));
        // A non-ASCII letter takes six bytes in JSON, so a page of such names might not fit into a reply.
        Refuses("1 to 64 ASCII letters", new AllowClient($"{Alice}", "álice"));

        Assert.Equal(root, ((IStateMachine)_register).State.Root);
    }

    [Fact]
    [Trait("Category", "Long")]
    public void One_organisation_cannot_lock_out_the_clients_of_the_others()
    {
        var other = new ClientId(2);
        var register = new ClientRegister([(Operator, "operator"), (other, "other")]) { RequiresConsent = false };
        Change(new AllowClient($"{Alice}", "alice"), Operator, register);

        Assert.Equal(
            "alice was allowed by operator, and only that client can change this.",
            Assert
                .Throws<OperationRejectedException>(() => Change(new RemoveClient($"{Alice}"), other, register))
                .Message
        );
        for (var i = 0; i < ClientRegister.MaxClients / 2; i++)
            Change(new AllowClient($"{new ClientId((UInt128)(1000 + i))}", "x"), other, register);
        Assert.Equal(
            "You have allowed 32768 clients, which is the limit.",
            Assert
                .Throws<OperationRejectedException>(() =>
                    Change(new AllowClient($"{new ClientId(3)}", "x"), other, register)
                )
                .Message
        );
        Change(new AllowClient($"{new ClientId(3)}", "x"), Operator, register);
        Assert.True(register.Allows(Alice) && register.Allows(new(3)));
    }

    [Fact]
    public void A_restored_list_allows_the_same_clients()
    {
        Change(new AllowClient($"{Alice}", "alice"));
        var other = new ClientRegister([(Operator, "operator")]);

        Assert.True(other.Restore(_register.State.Copy()));

        Assert.True(other.Allows(Alice) && other.Allows(Operator));
        Assert.False(other.Allows(new(2)));
    }

    private void Refuses(string why, ClientCommand command, ClientId? by = null) =>
        Assert.Contains(
            why,
            Assert.Throws<OperationRejectedException>(() => Change(command, by)).Message,
            StringComparison.Ordinal
        );

    private ListedEntry[] Change(ClientCommand command, ClientId? by = null, ClientRegister? register = null)
    {
        var result = new System.Buffers.ArrayBufferWriter<byte>();
        (register ?? _register).Apply(
            command.Encode(),
            new(by ?? Operator, new(1), new(1), 0, 0, FormatVersions.Newest),
            result
        );
        return ServiceJson.Decode<ListedEntry[]>(result.WrittenSpan);
    }

    private ListedEntry[] Ask(string after)
    {
        var result = new System.Buffers.ArrayBufferWriter<byte>();
        _register.Query(new ListClients(after).Encode(), result);
        return ServiceJson.Decode<ListedEntry[]>(result.WrittenSpan);
    }
}
