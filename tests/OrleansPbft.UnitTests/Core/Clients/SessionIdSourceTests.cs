namespace OrleansPbft.Core.Tests;

/// <summary>How a client chooses the ids of its sessions, and corrects its clock from refusals.</summary>
public sealed class SessionIdSourceTests
{
    private static readonly ProtocolOptions Options = new() { Cluster = new(4) };

    private readonly SessionIdSource _ids = new(Options.MaxSessionLifetime);

    [Theory]
    [InlineData(0, 0)]
    [InlineData(int.MaxValue, int.MaxValue)]
    [InlineData(-1, int.MaxValue)]
    public void An_id_is_an_expiry_in_seconds_and_31_random_bits(int random, int bits)
    {
        var id = _ids.Next(At(0.9), random);

        Assert.Equal((At(120), bits), (id.Expiry, (int)(id.Value & int.MaxValue)));
    }

    [Fact]
    public void The_next_session_begins_30_seconds_before_the_end()
    {
        var id = _ids.Next(At(0), random: 1);

        Assert.Equal((false, true), (_ids.IsAboutToExpire(id, At(89.999)), _ids.IsAboutToExpire(id, At(90))));
    }

    [Theory]
    [InlineData(ReplyStatus.SessionExpired, 200)]
    [InlineData(ReplyStatus.SessionUnknown, 86_400)]
    [InlineData(ReplyStatus.ExpiryTooFar, -86_400)]
    internal void A_refusal_corrects_later_sessions(ReplyStatus status, int agreed)
    {
        _ids.Learn(Refusal(status, AgreedTimeEncoding.Encode(At(agreed), Options)), At(0));

        var id = _ids.Next(At(10), random: 1);

        Assert.Equal(At(agreed + 130), id.Expiry);
        Assert.Equal((false, true), (_ids.IsAboutToExpire(id, At(99)), _ids.IsAboutToExpire(id, At(100))));
    }

    [Theory]
    [InlineData(ReplyStatus.SessionUnknown, -540)]
    [InlineData(ReplyStatus.ExpiryTooFar, 540)]
    internal void A_correction_ends_when_the_wall_clock_is_set(ReplyStatus status, int error)
    {
        _ids.CheckClock(At(0), At(error));
        _ids.Learn(Refusal(status, AgreedTimeEncoding.Encode(At(0), Options)), At(error));
        _ids.CheckClock(At(10), At(10 + error));
        Assert.Equal(At(130), _ids.Next(At(10 + error), random: 1).Expiry);

        _ids.CheckClock(At(20), At(20));

        Assert.Equal(At(140), _ids.Next(At(20), random: 1).Expiry);
    }

    /// <summary>The agreed time stands still while a cluster is idle.</summary>
    [Fact]
    public void An_old_time_in_an_unordered_refusal_does_not_set_back_the_client_clock()
    {
        _ids.Learn(Refusal(ReplyStatus.SessionExpired, AgreedTimeEncoding.Encode(At(0), Options)), At(3600));

        Assert.Equal(At(3720), _ids.Next(At(3600), random: 1).Expiry);
    }

    [Fact]
    public void Only_a_valid_time_in_a_refusal_of_the_session_is_a_hint()
    {
        Assert.Null(
            AgreedTimeEncoding.Decode(Refusal(ReplyStatus.Executed, AgreedTimeEncoding.Encode(At(0), Options)))
        );
        Assert.Null(AgreedTimeEncoding.Decode(Refusal(ReplyStatus.Busy, AgreedTimeEncoding.Encode(At(0), Options))));
        Assert.All([new byte[7], BitConverter.GetBytes(-1L), BitConverter.GetBytes(long.MaxValue)], static bytes =>
            Assert.Null(AgreedTimeEncoding.Decode(Refusal(ReplyStatus.SessionExpired, bytes)))
        );
    }

    /// <summary>Other clients have kept the cluster busy, so it has removed sessions as early as it may.</summary>
    [Theory]
    [InlineData(481, ReplyStatus.ExpiryTooFar)]
    [InlineData(480, ReplyStatus.Executed)]
    [InlineData(-119, ReplyStatus.Executed)]
    [InlineData(-419, ReplyStatus.SessionExpired)]
    [InlineData(-420, ReplyStatus.SessionUnknown)]
    internal void A_clock_may_be_eight_minutes_ahead_or_seven_behind_and_the_second_session_always_works(
        int ahead,
        ReplyStatus first
    )
    {
        var state = new ReplicatedState(Options with { MaxSessions = 16 }, new(42), new RecordingService());
        Execute(SessionId.Create(At(-300), random: 0), now: -400);

        var reply = Execute(_ids.Next(At(ahead), random: 1), now: 0);
        _ids.Learn(reply, At(ahead));

        Assert.Equal(
            (first, ReplyStatus.Executed),
            (reply.Status, Execute(_ids.Next(At(ahead), random: 2), now: 0).Status)
        );

        Reply Execute(SessionId session, int now)
        {
            var output = new EffectBuffer();
            state.Execute(
                state.LastExecuted.Next,
                Make.Batch(At(now), new Request(new(Make.Client(), session, 1), [new byte[1]], default)),
                View.Initial,
                new(0),
                output
            );
            return output.Effects[0].ReplyMessage;
        }
    }

    private static Instant At(double seconds) => Make.Noon.Plus(TimeSpan.FromSeconds(seconds));

    private static Reply Refusal(ReplyStatus status, byte[] hint) =>
        Reply.Refuse(Make.Request(1), View.Initial, status, hint, new(0));
}
