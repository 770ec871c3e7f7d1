using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.Values.Tests;

/// <summary>What a program calls grains with, and what it subscribes with.</summary>
internal sealed record Caller(IGrainFactory Grains, IPbftClient Client)
{
    public Caller(IPbftClient client)
        : this(client.GetGrainFactory(), client) { }
}

/// <summary>Uses an <see cref="IProbe"/> as a program would that was compiled with one release.</summary>
internal interface IProbeClient
{
    /// <summary>Parses and prints a text, which sorts what the type sorts, and gives each value one spelling.</summary>
    string Normalize(Caller caller, string text);

    IProbe GetProbe(Caller caller, string key);

    Task<bool> ExistsAsync(Caller caller, string key);

    Task PutAsync(Caller caller, string key, Use use, string text);

    /// <summary>Prints the result or the exception of <c>Get</c>, or the grain's first event.</summary>
    Task<string> GetAsync(Caller caller, string key, Use use, string? callId = null);

    /// <summary>Subscribes to the grain's stream, has an item published, and prints that item.</summary>
    Task<string> SubscribeAsync(Caller caller, string key, Func<Task> publish);

    void AddOutboxHandler(IServiceCollection services);

    void AnswerOutbox(ReplicatedGrainTester tester);
}

internal sealed class ProbeClient<TGrain, TMessage, TValue> : IProbeClient
    where TGrain : class, IReplicatedGrain, IProbe
    where TMessage : IHasValue, IOutboxRequest<Tuple<string, TValue>>
{
    public string Normalize(Caller caller, string text) => Notation.Print(typeof(TValue), Parse(caller, text));

    public IProbe GetProbe(Caller caller, string key) => caller.Grains.GetGrain<TGrain>(key);

    public Task<bool> ExistsAsync(Caller caller, string key) => caller.Client.ExistsAsync<TGrain>(key);

    public Task PutAsync(Caller caller, string key, Use use, string text) =>
        Call(GetProbe(caller, key), "Put", use, Parse(caller, text));

    public async Task<string> GetAsync(Caller caller, string key, Use use, string? callId)
    {
        if (use == Use.Event)
        {
            var published = await caller.Client.WatchAsync<TGrain>(key).FirstAsync().InTime();
            return published.TryGet<TMessage>(out var message) ? message.Print() : $"an event {published.Name}";
        }

        try
        {
            var grain = caller.Grains.GetGrain<TGrain>(key);
            var result = await (Task<TValue>)Call(callId is null ? grain : grain.WithCallId(callId), "Get", use);
            return Notation.Print(typeof(TValue), result);
        }
        catch (Exception failure) when (failure is IHasValue own && own.GetType().Assembly == typeof(TGrain).Assembly)
        {
            return own.Print();
        }
    }

    public async Task<string> SubscribeAsync(Caller caller, string key, Func<Task> publish)
    {
        var first = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        var stream = caller.Client.GetStreamProvider().GetStream<TMessage>(typeof(TGrain).Namespace!, key);
        var subscription = await stream.SubscribeAsync(
            (TMessage item, StreamSequenceToken? _) => Task.FromResult(first.TrySetResult(item.Print())),
            failure => Task.FromResult(first.TrySetException(failure))
        );
        await publish();
        var text = await first.Task.InTime();
        await subscription.UnsubscribeAsync();
        return text;
    }

    public void AddOutboxHandler(IServiceCollection services) =>
        services.AddOutboxHandler(static (TMessage request, OutboxContext _) => Task.FromResult(Answer(request)));

    public void AnswerOutbox(ReplicatedGrainTester tester) =>
        tester.AnswerOutbox(static (TMessage request, string _) => Answer(request));

    /// <summary>Sends the value back, and says what the handler has seen.</summary>
    private static Tuple<string, TValue> Answer(TMessage request) =>
        new(request.Print(), (TValue)typeof(TMessage).GetProperty("Value")!.GetValue(request)!);

    private static object? Parse(Caller caller, string text) =>
        new Notation(caller.Grains, caller.Client.GetStreamProvider()).Parse(typeof(TValue), text);

    private static Task Call(IProbe grain, string method, params object?[] arguments) =>
        (Task)typeof(TGrain).GetMethod(method)!.Invoke(grain, BindingFlags.DoNotWrapExceptions, null, arguments, null)!;
}
