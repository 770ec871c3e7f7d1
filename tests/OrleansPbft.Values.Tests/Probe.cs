using Orleans.Concurrency;

namespace OrleansPbft.Values.Tests;

/// <summary>What a grain does with a value.</summary>
public enum Use
{
    State,
    Entry,
    Argument,
    Result,
    Exception,
    Event,
    StreamItem,
    OneWayCall,
    Outbox,
}

/// <summary>
/// The grain of a case. Its own interface adds <c>Put</c> and <c>Get</c>, which take and return the case's type. The
/// methods here use the <see cref="Notation"/> instead, because a value's way back could undo an error.
/// </summary>
public interface IProbe : IGrainWithStringKey
{
    /// <summary>Makes a value inside the grain, and uses it.</summary>
    Task PutText(Use use, string text);

    /// <summary>Prints the value that has arrived; null if none has yet.</summary>
    [ReadOnly]
    Task<string?> GetText(Use use);

    /// <summary>Calls <c>Put</c> of another grain.</summary>
    Task PutInto(string key, Use use, string text);

    /// <summary>Calls <c>Get</c> of another grain.</summary>
    Task<string> GetFrom(string key, Use use);
}

/// <summary>A generated message or exception.</summary>
public interface IHasValue
{
    string Print();
}

/// <summary>The source of the grains.</summary>
internal static class Probe
{
    public static string SourceOf(IEnumerable<Case> cases, Release release, int version) =>
        $$"""
            using System; using System.Collections.Generic; using System.Collections.Immutable; using System.Numerics;
            using System.Text.Json.Serialization; using System.Threading.Tasks;
            using Microsoft.Extensions.DependencyInjection;
            using NodaTime; using Orleans; using Orleans.Concurrency; using Orleans.Streams;
            using OrleansPbft; using OrleansPbft.Values.Tests;

            [assembly: TrustedAssembly("OrleansPbft.Values.Tests"), System.Reflection.AssemblyVersion("{{version}}.0")]

            public interface ITarget : IReplicatedGrain, IGrainWithStringKey;
            public sealed class Target : ReplicatedGrain, ITarget;
            {{string.Join(
                '\n',
                cases.Select(next => SourceOf(next.Name, next.Type.Name[release], next.Declarations[release]))
            )}}
            """.ReplaceLineEndings(
            "\n"
        );

    private static string SourceOf(string name, string type, string declarations) =>
        $$"""
            namespace {{name}}
            {
                using Value = {{type}};
                {{declarations}}

                public sealed class Message(Value value) : IHasValue, IOutboxRequest<Tuple<string, Value>>
                {
                    public Value Value { get; } = value;
                    public string Print() => {{name}}.Print(Value);
                }

                public sealed class Failure : Exception, IHasValue
                {
                    public Value Value;
                    public string Print() => {{name}}.Print(Value);
                }

                public interface I{{name}} : IReplicatedGrain, IProbe
                {
                    Task Put(Use use, Value value);
                    Task<Value> Get(Use use);
                    [OneWay] Task Receive(Value value);
                }

                [AllowRead(GrainData.Keys | GrainData.Events), ImplicitStreamSubscription("{{name}}")]
                public sealed class {{name}}([FromKeyedServices("entries")] IReplicatedDictionary<int, Value> entries)
                    : ReplicatedGrain, I{{name}}, IAsyncObserver<Message>
                {
                    private Value[] _state;
                    private string _text;

                    public Task Put(Use use, Value value)
                    {
                        switch (use)
                        {
                            case Use.State: _state = [value]; break;
                            case Use.Entry: entries[0] = value; break;
                            case Use.Event: Publish(new Message(value)); break;
                            case Use.Outbox: Outbox.Send("replica-0", new Message(value), OnAnswer); break;
                            case Use.StreamItem:
                                return Streams.GetStream<Message>("{{name}}", Key).OnNextAsync(new(value));
                            case Use.OneWayCall: return At(Key).Receive(value);
                            default: return Receive(value);
                        }
                        return Task.CompletedTask;
                    }

                    public Task<Value> Get(Use use)
                    {
                        var value = use is Use.State or Use.Entry ? Stored(use) : Parse(_text);
                        _text = null; // so the call commits a change, and fails if it is executed again
                        return use == Use.Exception ? throw new Failure { Value = value } : Task.FromResult(value);
                    }

                    public async Task<string> GetFrom(string key, Use use)
                    {
                        try { return Print(await At(key).Get(use)); }
                        catch (Failure failure) { return failure.Print(); }
                    }

                    public Task PutInto(string key, Use use, string text) => At(key).Put(use, Parse(text));
                    public Task PutText(Use use, string text) => Put(use, Parse(text));
                    public Task<string> GetText(Use use) =>
                        Task.FromResult(use is Use.State or Use.Entry ? Print(Stored(use)) : _text);
                    public Task Receive(Value value) => Note(Print(value));
                    public Task OnNextAsync(Message item, StreamSequenceToken token) => Note(item.Print());
                    public Task OnErrorAsync(Exception failure) => Note(failure.Message);
                    [Trusted] public static string Print(Value value) => Notation.Print(typeof(Value), value);

                    private Task OnAnswer(OutboxResult<Tuple<string, Value>> result) => Note(
                        result.Answer is not { } answer ? result.Error
                        : answer.Item1 == Print(answer.Item2) ? answer.Item1
                        : "the request " + answer.Item1 + " and the answer " + Print(answer.Item2));

                    private IStreamProvider Streams => this.GetStreamProvider("any");
                    private I{{name}} At(string key) => GrainFactory.GetGrain<I{{name}}>(key);
                    private Value Stored(Use use) => use == Use.State ? _state[0] : entries[0];
                    private Task Note(string text) => Task.FromResult(_text = text);
                    [Trusted] private Value Parse(string text) =>
                        (Value)new Notation(GrainFactory, Streams).Parse(typeof(Value), text);
                }
            }
            """;
}
