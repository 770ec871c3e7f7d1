namespace OrleansPbft.ClientConsole.Completion;

/// <summary>A place in a command line where a word can be typed.</summary>
/// <param name="Command">The command before it, with dots between its words; empty for the console itself.</param>
/// <param name="Name">The name of the option, or the number of the argument, from 0.</param>
/// <param name="Kind">What can be typed there.</param>
/// <param name="Words">The words to suggest.</param>
internal sealed record CompletedPlace(string Command, string Name, CompletedKind Kind, IReadOnlyList<CompletedWord> Words)
{
    /// <summary>The name of the place in the scripts.</summary>
    public string Key => $"{Command}/{Name}";
}

/// <summary>What can be typed at a place in the command line.</summary>
internal enum CompletedKind
{
    /// <summary>Anything, so there is nothing to suggest.</summary>
    Anything,

    /// <summary>A word, for which there are suggestions.</summary>
    Word,

    /// <summary>A file.</summary>
    File,

    /// <summary>A folder.</summary>
    Folder,
}

/// <summary>A word to suggest.</summary>
/// <param name="Text">The word.</param>
/// <param name="Description">Its meaning, as a sentence without a full stop; empty if the word explains itself.</param>
internal sealed record CompletedWord(string Text, string Description);
