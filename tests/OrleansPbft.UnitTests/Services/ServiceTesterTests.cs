using OrleansPbft.Core;

namespace OrleansPbft.Services.Tests;

/// <summary>A unit test finds out that replicas would disagree.</summary>
public sealed class ServiceTesterTests
{
    [Fact]
    public void A_deterministic_service_answers_as_in_a_cluster()
    {
        var service = new ServiceTester<string, string>(static () => new Notes()) { Client = new(7) };

        Assert.Equal(
            "1 by 00000007 at 12:00",
            service.Submit("write")?.Replace(new string('0', 24), "", StringComparison.Ordinal)
        );
        service.Time += TimeSpan.FromMinutes(5);
        Assert.StartsWith("2 by", service.Submit("write"), StringComparison.Ordinal);
        Assert.EndsWith("at 12:05", service.Submit("write"), StringComparison.Ordinal);
        Assert.Equal("3", service.Query("read"));
        Assert.Equal("Too many.", Assert.Throws<OperationRejectedException>(() => service.Submit("refuse")).Message);
        Assert.Equal("3", service.Query("read"));
    }

    [Theory]
    [InlineData("random answer", "One answers")]
    [InlineData("random state", "their states differ")]
    [InlineData("own field", "One answers")]
    [InlineData("random refusal", "One answers OperationRejectedException")]
    public void Replicas_that_would_disagree_fail_the_test(string command, string how)
    {
        var service = new ServiceTester<string, string>(static () => new Notes());
        service.Submit("own field first");

        var problem = Assert.Throws<InvalidOperationException>(() => service.Submit(command));

        Assert.StartsWith(
            $"Two replicas of Notes would disagree on {command}.",
            problem.Message,
            StringComparison.Ordinal
        );
        Assert.Contains(how, problem.Message, StringComparison.Ordinal);
    }

    private sealed class Notes : StateMachine<string, string>
    {
        private int _own;

        protected override string Apply(string command, ServiceState state, in OperationContext context)
        {
            switch (command)
            {
                case "random answer":
                    return $"{Guid.NewGuid()}";
                case "random state":
                    state.Put("id", Guid.NewGuid());
                    return "";
                case "random refusal":
                    throw new OperationRejectedException($"{Guid.NewGuid()}");
                case "own field first":
                    _own = 5;
                    return "";
                case "own field":
                    return $"{_own}";
                case "refuse":
                    state.Put("count", 100);
                    throw new OperationRejectedException("Too many.");
            }

            state.Put("count", state.Get<int>("count") + 1);
            return $"{state.Get<int>("count")} by {context.Client} at {DateTimeOffset.UnixEpoch.AddMicroseconds(context.Timestamp.Microseconds):HH:mm}";
        }

        protected override string Query(string command, ServiceState state) => $"{state.Get<int>("count")}";
    }
}
