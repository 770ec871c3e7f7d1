namespace OrleansPbft.ReplicatedGrains;

/// <summary>What a method returns: a <see cref="Task"/> or <see cref="ValueTask"/>, with or without a result.</summary>
internal abstract class GrainReturnType
{
    /// <summary>The type of the result; null if there is none.</summary>
    public abstract Type? Result { get; }

    /// <summary>Returns null if a grain cannot return this type.</summary>
    public static GrainReturnType? Of(Type returned)
    {
        if (returned == typeof(Task) || returned == typeof(ValueTask))
            return new Typed<object?>(returned);
        var kind = returned.IsGenericType ? returned.GetGenericTypeDefinition() : null;
        return kind == typeof(Task<>) || kind == typeof(ValueTask<>)
            ? (GrainReturnType)
                Activator.CreateInstance(typeof(Typed<>).MakeGenericType(returned.GenericTypeArguments), returned)!
            : null;
    }

    /// <summary>Converts a pending result to the method's return type.</summary>
    public abstract object ToCaller(Task<object?> answer);

    /// <summary>Converts what a grain's method returned to a task.</summary>
    public abstract Task ToTask(object returned);

    public abstract object? ResultOf(Task done);

    private sealed class Typed<T>(Type returned) : GrainReturnType
    {
        private readonly bool _isTask = returned == typeof(Task);

        public override Type? Result => returned.IsGenericType ? typeof(T) : null;

        public override object ToCaller(Task<object?> answer)
        {
            if (_isTask)
                return answer;
            var result = CastAsync(answer);
            if (returned == typeof(ValueTask))
                return new ValueTask(result);
            return returned == typeof(ValueTask<T>) ? new ValueTask<T>(result) : result;
        }

        public override Task ToTask(object returned) =>
            returned switch
            {
                ValueTask<T> answer => answer.AsTask(),
                ValueTask answer => answer.AsTask(),
                _ => (Task)returned,
            };

        public override object? ResultOf(Task done) => returned.IsGenericType ? ((Task<T>)done).Result : null;

        private static async Task<T> CastAsync(Task<object?> answer) => (T)(await answer.ConfigureAwait(false))!;
    }
}
