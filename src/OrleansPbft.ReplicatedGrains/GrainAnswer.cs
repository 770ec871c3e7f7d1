using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>What a method returns: a <see cref="Task"/> or <see cref="ValueTask"/>, with or without a result.</summary>
internal abstract class GrainAnswer
{
    /// <summary>The type of the result; null if there is none.</summary>
    public abstract Type? Result { get; }

    /// <summary>Gets the kind of answer for a return type; null if a grain cannot return it.</summary>
    public static GrainAnswer? Of(Type returned)
    {
        if (returned == typeof(Task) || returned == typeof(ValueTask))
            return new Typed<object?>(returned);
        var kind = returned.IsGenericType ? returned.GetGenericTypeDefinition() : null;
        return kind == typeof(Task<>) || kind == typeof(ValueTask<>)
            ? (GrainAnswer)
                Activator.CreateInstance(typeof(Typed<>).MakeGenericType(returned.GenericTypeArguments), returned)!
            : null;
    }

    /// <summary>Makes what the caller's proxy returns.</summary>
    public abstract object ToCaller(Task<JsonElement> answer);

    /// <summary>Reads a result.</summary>
    public abstract object? Read(JsonElement answer);

    /// <summary>Makes a task of what a grain's method returned.</summary>
    public abstract Task ToTask(object returned);

    /// <summary>Writes the result of a task that is done.</summary>
    public abstract JsonElement Write(Task done);

    /// <summary>Writes an argument or a result.</summary>
    /// <exception cref="OperationRejectedException">It is too large.</exception>
    public static JsonElement WriteElement<T>(T value, string what)
    {
        var json = LimitedJson.Write(value, GrainClient.Json, what);
        GrainMeter.Convert(json.Length); // both count only inside a call
        GrainMeter.Allocate(json.Length);
        return JsonElement.Parse(json.Span);
    }

    private sealed class Typed<T>(Type returned) : GrainAnswer
    {
        public override Type? Result => returned.IsGenericType ? typeof(T) : null;

        public override object ToCaller(Task<JsonElement> answer)
        {
            var result = ReadAsync(answer);
            if (returned == typeof(ValueTask))
                return new ValueTask(result);
            return returned == typeof(ValueTask<T>) ? new ValueTask<T>(result) : result;
        }

        public override object? Read(JsonElement answer) => answer.Deserialize<T>(GrainClient.Json);

        public override Task ToTask(object returned) =>
            returned switch
            {
                ValueTask<T> answer => answer.AsTask(),
                ValueTask answer => answer.AsTask(),
                _ => (Task)returned,
            };

        public override JsonElement Write(Task done) =>
            WriteElement(returned.IsGenericType ? ((Task<T>)done).Result : default, "The result");

        private static async Task<T> ReadAsync(Task<JsonElement> answer) =>
            (await answer.ConfigureAwait(false)).Deserialize<T>(GrainClient.Json)!;
    }
}
