namespace OrleansPbft.Core.Tests;

/// <summary>A replica limits its work for reads within a period, and shares it fairly by cost.</summary>
public sealed class ReadAdmissionTests
{
    private static readonly ProtocolOptions Options = new()
    {
        Cluster = new(4),
        MaxPendingRequests = 16,
        BusyRetryAfter = TimeSpan.FromMilliseconds(50),
    };

    [Fact]
    public void A_client_gets_at_most_an_equal_share_once_half_the_room_is_used()
    {
        var admission = new ReadAdmission(Options);

        Assert.Equal(8, Admitted(admission, client: 1, of: 20)); // half the room, which is also its whole share
        Assert.Equal(4, Admitted(admission, client: 2, of: 20)); // 8 / 2
        Assert.Equal(3, Admitted(admission, client: 3, of: 20)); // 8 / 3, rounded up
        Assert.Equal(1, Admitted(admission, client: 4, of: 20)); // everything that is left
        Assert.Equal(0, Admitted(admission, client: 5, of: 20));
    }

    [Fact]
    public void Reads_are_admitted_again_in_the_next_period()
    {
        var admission = new ReadAdmission(Options);
        for (var client = 1; client <= 16; client++)
            Admitted(admission, client, of: 1);
        Assert.Equal(0, Admitted(admission, client: 17, of: 1));
        Assert.Equal(0, Admitted(admission, client: 17, of: 1, after: 0.049999));

        Assert.Equal(8, Admitted(admission, client: 17, of: 20, after: 0.05)); // it shares with none of the sixteen
        Assert.Equal(0, Admitted(admission, client: 17, of: 1, after: 0.0999));
    }

    /// <summary>Clients that read in an earlier period do not share in the next one.</summary>
    [Fact]
    public void Clients_of_an_earlier_period_are_not_counted()
    {
        var admission = new ReadAdmission(Options);
        for (var client = 1; client <= 16; client++)
            Admitted(admission, client, of: 1);

        Assert.Equal(3, Admitted(admission, client: 17, of: 3, after: 0.05));
        Assert.Equal(5, Admitted(admission, client: 18, of: 5, after: 0.05));
        Assert.Equal(1, Admitted(admission, client: 17, of: 5, after: 0.05)); // a fourth read, of 8 / 2
    }

    /// <summary>
    /// The cost of an answer is charged to the client that asked. So large answers for one client leave room for
    /// others.
    /// </summary>
    [Fact]
    public void A_large_answer_is_charged_to_the_client_that_asked()
    {
        var admission = new ReadAdmission(Options with { MaxPendingRequests = 4096 });
        var answered = 0;
        for (; admission.HasRoom(Make.Client(1), Make.Noon); answered++)
            admission.Charge(Make.Client(1), Options.MaxResultBytes);

        Assert.Equal(16, answered); // 2 MiB, half of what 4,096 operations are worth
        Assert.True(admission.HasRoom(Make.Client(2), Make.Noon));
    }

    /// <summary>
    /// A read that takes longer than a period was never refused, so one client could keep a replica busy with them.
    /// </summary>
    [Fact]
    public void A_client_pays_for_an_expensive_read_in_the_next_periods()
    {
        var admission = new ReadAdmission(Options with { MaxPendingRequests = 4096 });
        Admitted(admission, client: 1, of: 1);
        admission.Charge(Make.Client(1), 3 * 2048 * ReadAdmission.OperationCost); // three halves of the room

        Assert.Equal(
            (0, 1),
            (Admitted(admission, client: 1, of: 1, after: 0.1), Admitted(admission, client: 2, of: 1, after: 0.1))
        );
        Assert.Equal(1, Admitted(admission, client: 1, of: 1, after: 0.15));
    }

    [Fact]
    public void One_large_result_is_no_debt_however_small_the_room()
    {
        var admission = new ReadAdmission(Options);
        Admitted(admission, client: 1, of: 1);
        admission.Charge(Make.Client(1), Options.MaxResultBytes);

        Assert.Equal(1, Admitted(admission, client: 1, of: 1, after: 0.05));
    }

    [Fact]
    public void Operations_that_fail_make_a_read_expensive()
    {
        var replica = new ReplicaUnderTest();
        replica.Step(Input.Of(Make.Read(1, client: 1, [.. Enumerable.Repeat("throw", 300)])));
        replica.Tick(replica.Options.BusyRetryAfter);

        var reply = Assert
            .Single(replica.Step(Input.Of(Make.Read(2))), static effect => effect.Kind == EffectKind.AnswerRead)
            .ReadReplyMessage;

        Assert.Equal(ReadStatus.Busy, reply.Status);
    }

    /// <summary>
    /// A read that waits was charged when it arrived. However large it is, this charge must not cause its refusal when
    /// its turn comes.
    /// </summary>
    [Fact]
    public void A_read_is_not_refused_because_of_its_own_earlier_charge()
    {
        var admission = new ReadAdmission(Options);
        Assert.True(admission.HasRoom(Make.Client(1), Make.Noon));
        admission.Charge(Make.Client(1), 100 * ReadAdmission.OperationCost);

        Assert.False(admission.HasRoom(Make.Client(1), Make.Noon));
        Assert.True(admission.HasRoom(Make.Client(1), Make.Noon, charged: 100 * ReadAdmission.OperationCost));
    }

    private static int Admitted(ReadAdmission admission, int client, int of, double after = 0)
    {
        var (id, now) = (Make.Client(client), Make.Noon.Plus(TimeSpan.FromSeconds(after)));
        var admitted = 0;
        for (; admitted < of && admission.HasRoom(id, now); admitted++)
            admission.Charge(id, ReadAdmission.OperationCost);
        return admitted;
    }
}
